//! Settings that are read again while the program runs (SIGHUP).
//!
//! ```text
//!   SIGHUP ─► file, variables, flags ─┬─ refused ──► nothing changes; findings in the log and on the admin port
//!                                     └─ accepted ─► policy, certificates, log level: here; zones: by the caller;
//!                                                    fixed settings: "takes effect at the next start", logged once
//! ```
//!
//! It is all or nothing: one error in the file, and none of it is applied.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_core::check::{Finding, FindingCode};
use mcdns_serve::{Condition, Policy, PolicyStore, Server, TransferHistory};

use super::answering::set_taps;
use crate::{
    settings::{Fixed, Settings},
    telemetry,
};

/// The settings in force, with what a reload needs and the findings of the last one.
#[derive(Debug)]
pub(super) struct Reload {
    /// In force now; fixed settings keep their value from the start.
    settings: Settings,
    policy: PolicyStore,
    /// Its limits are set here.
    transfers: Arc<TransferHistory>,
    condition: Condition,
    findings: Vec<Finding>,
    /// Changes that wait for the next start and were reported, by setting.
    told: BTreeMap<&'static str, String>,
}

impl Reload {
    /// Begins with the settings of the program's start.
    pub(super) fn new(settings: &Settings, transfers: &Arc<TransferHistory>) -> Self {
        Self {
            transfers: Arc::clone(transfers),
            policy: PolicyStore::new(settings.policy()),
            condition: Condition::Ready,
            findings: settings.warnings.clone(),
            settings: settings.clone(),
            told: BTreeMap::new(),
        }
    }

    /// Where the policy in force is.
    pub(super) fn policy(&self) -> &PolicyStore {
        &self.policy
    }

    /// Sets how current the answers are.
    pub(super) fn set_condition(&mut self, condition: Condition) {
        if self.condition != condition {
            self.condition = condition;
            self.store_policy(&self.settings);
        }
    }

    fn store_policy(&self, settings: &Settings) {
        self.policy.store(Policy { condition: self.condition, ..settings.policy() });
    }

    /// Findings about the settings: why the last reload was refused, or warnings about those in force.
    pub(super) fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// Reloads the settings, and applies them to policy, certificates and the log. Returns none if they are refused,
    /// and then changes nothing.
    pub(super) fn read(&mut self, server: &Server) -> Option<Settings> {
        let mut settings = match self.settings.again() {
            Ok(settings) => settings,
            Err(refused) => {
                for finding in &refused.findings {
                    tracing::error!(
                        finding = finding.to_string(),
                        "new settings refused; the current ones remain in effect"
                    );
                }
                self.findings = refused.findings;
                return None;
            }
        };
        let waiting = settings.keep_fixed(&self.settings);
        let level = &settings.log_level.value;
        if *level != self.settings.log_level.value
            && let Err(error) = telemetry::set_level(level)
        {
            tracing::error!(%error, "log level not changed");
        }
        self.store_policy(&settings);
        self.transfers.set_limits(settings.transfer_limits);
        renew_certificates(server);
        server.counters().taps().reopen();
        if let Err(error) = set_taps(server, &settings) {
            tracing::error!(error = format!("{error:#}"), "query log and dnstap not changed");
        }
        self.findings = settings.warnings.clone();
        for finding in &self.findings {
            tracing::warn!(finding = finding.to_string(), "finding");
        }
        self.tell_waiting(waiting);
        tracing::info!("settings reloaded");
        self.settings = settings;
        Some(self.settings.clone())
    }

    /// Logs each waiting change once for as long as the file has it.
    fn tell_waiting(&mut self, waiting: Vec<Fixed>) {
        let mut told = BTreeMap::new();
        for Fixed { path, origin, value } in waiting {
            let finding = Finding::new(FindingCode::NextStart, "changed; takes effect at the next start");
            let finding = origin.place(finding.field(path));
            if self.told.get(path) != Some(&value) {
                tracing::warn!(finding = finding.to_string(), "a setting takes effect at the next start");
            }
            told.insert(path, value);
            self.findings.push(finding);
        }
        self.told = told;
    }
}

/// Reloads the server's certificates; if one cannot be used, the previous one stays.
fn renew_certificates(server: &Server) {
    for error in server.reload_certificates() {
        let error = anyhow::Error::from(error);
        tracing::error!(error = format!("{error:#}"), "certificate not reloaded; the previous one stays in use");
    }
}
