//! Reloads the settings on SIGHUP.
//!
//! ```text
//!   SIGHUP ─► file, variables, flags ─┬─ refused ──► nothing changes; findings in the log and on the admin port
//!                                     └─ accepted ─► policy, certificates, log level: here; zones: by the caller;
//!                                                    fixed settings: "takes effect at the next start", logged once
//! ```
//!
//! A reload is atomic: if the file has any error, nothing is applied.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_config::{Fixed, Settings};
use mcdns_model::check::{Finding, FindingCode};
use mcdns_serve::{Condition, Policy, PolicyStore, Server, TransferHistory};

use crate::{error_chain, server::set_taps};

/// The settings in effect, with what a reload needs and the findings of the last one.
#[derive(Debug)]
pub(crate) struct Reload {
    /// The current settings. Those that need a restart keep their initial value.
    settings: Settings,
    policy: PolicyStore,
    set_log_level: fn(&str) -> Result<(), String>,
    /// The history for zone transfers, whose limits a reload updates.
    transfers: Arc<TransferHistory>,
    condition: Condition,
    findings: Vec<Finding>,
    /// Secret files that were unusable at the last check.
    secret_findings: Vec<Finding>,
    /// The changed settings that need a restart and have been logged, with their new values.
    reported: BTreeMap<&'static str, String>,
}

impl Reload {
    /// Starts with the settings that were read at startup.
    pub(crate) fn new(
        settings: &Settings,
        transfers: &Arc<TransferHistory>,
        set_log_level: fn(&str) -> Result<(), String>,
    ) -> Self {
        Self {
            set_log_level,
            transfers: Arc::clone(transfers),
            policy: PolicyStore::new(settings.policy()),
            condition: Condition::Ready,
            findings: settings.warnings.clone(),
            secret_findings: Vec::new(),
            settings: settings.clone(),
            reported: BTreeMap::new(),
        }
    }

    /// The settings in effect.
    pub(crate) fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The settings that the DNS listeners use, such as access rules. This is not a TrafficPolicy.
    pub(crate) fn policy(&self) -> &PolicyStore {
        &self.policy
    }

    /// Sets how current the answers are.
    pub(crate) fn set_condition(&mut self, condition: Condition) {
        if self.condition != condition {
            self.condition = condition;
            self.store_policy(&self.settings);
        }
    }

    fn store_policy(&self, settings: &Settings) {
        self.policy.store(Policy { condition: self.condition, ..settings.policy() });
    }

    /// Findings about the settings: why the last reload was refused, or warnings about those in effect.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let more = self.secret_findings.iter().filter(|finding| !self.findings.contains(finding));
        self.findings.iter().chain(more).cloned().collect()
    }

    /// Applies changed secret files. Returns whether a secret or a finding has changed.
    pub(crate) fn reread_secrets(&mut self) -> bool {
        let (changed, findings) = self.settings.reread_secrets();
        if changed {
            self.store_policy(&self.settings);
            tracing::info!("secrets reloaded");
        }
        for finding in findings.iter().filter(|finding| !self.secret_findings.contains(finding)) {
            tracing::error!(finding = finding.to_string(), "secret not reloaded; the previous one stays in use");
        }
        let previous = std::mem::replace(&mut self.secret_findings, findings);
        changed || previous != self.secret_findings
    }

    /// Reloads the settings, and applies them to the DNS listeners, the certificates and the log. Invalid settings
    /// change nothing.
    pub(crate) fn read(&mut self, server: &Server) {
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
                return;
            }
        };
        let waiting = settings.keep_fixed(&self.settings);
        let level = &settings.log_level.value;
        if *level != self.settings.log_level.value
            && let Err(error) = (self.set_log_level)(level)
        {
            tracing::error!(%error, "log level not changed");
        }
        self.store_policy(&settings);
        self.transfers.set_limits(settings.transfer_limits);
        renew_certificates(server);
        server.counters().taps().reopen();
        if let Err(error) = set_taps(server, &settings) {
            tracing::error!(error = error_chain(&error), "query log and dnstap not changed");
        }
        self.findings = settings.warnings.clone();
        self.secret_findings.clear();
        crate::log_findings(&self.findings);
        self.report_waiting(waiting);
        tracing::info!("settings reloaded");
        self.settings = settings;
    }

    /// Adds a finding for each change that needs a restart, and logs it once.
    fn report_waiting(&mut self, waiting: Vec<Fixed>) {
        let mut reported = BTreeMap::new();
        for Fixed { path, origin, value } in waiting {
            let finding = Finding::new(FindingCode::NextStart, "changed; takes effect at the next start");
            let finding = origin.place(finding.field(path));
            if self.reported.get(path) != Some(&value) {
                tracing::warn!(finding = finding.to_string(), "a setting takes effect at the next start");
            }
            reported.insert(path, value);
            self.findings.push(finding);
        }
        self.reported = reported;
    }
}

/// Reloads the server's certificates; if one cannot be used, the previous one stays.
fn renew_certificates(server: &Server) {
    for error in server.reload_certificates() {
        tracing::error!(error = error_chain(&error), "certificate not reloaded; the previous one stays in use");
    }
}
