//! Reads and edits one TrafficPolicy for `mcdns pin` and `mcdns failback`.
//!
//! These commands use no other object, so that the team that owns the policy can run them.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use kube::{
    Api,
    api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams},
};
use mcdns_control::join::Failure;
use mcdns_crds::{
    policy::{FailoverSpec, LastValid, PinStatus, PolicyStatus},
    resources::POLICIES,
};
use mcdns_model::{
    check::{CommandFlags, ErrorWithHelp, Help, OneLine, with_help},
    traffic::failback::PinEffect,
};
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{kube_clients, server_choice::ServerChoice};
use crate::{args::Host, output::Output, settings::Settings};

/// Field manager of `spec.failover.pin` and `spec.failover.resume`.
const MANAGER: &str = "mcdns-failback";
/// How long the leader may take to make or end a pin. It allows for one change of leader.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
/// How long the reports of linked sites may take to arrive. It is short, because one of the sites is often lost.
const REPORT_TIME: Duration = Duration::from_secs(5);
pub(super) const POLL: Duration = Duration::from_millis(250);

/// One TrafficPolicy in the host.
pub(super) struct PolicyClient {
    api: Api<DynamicObject>,
    pub(super) name: String,
    pub(super) namespace: String,
    /// `TrafficPolicy namespace/name`.
    pub(super) title: String,
    /// The flags that make a suggested command reach the same host.
    flags: CommandFlags,
}

/// The parts of a TrafficPolicy that concern its pins.
#[derive(Default)]
pub(super) struct PolicyState {
    pub(super) generation: Option<i64>,
    /// That of the spec in force.
    pub(super) failover: FailoverSpec,
    /// Why the last edit is not in force, if the leader has refused it.
    pub(super) refused_edit: Option<String>,
    pub(super) status: PolicyStatus,
}

impl PolicyState {
    /// Returns the pins that have not ended.
    pub(super) fn current_pins(&self) -> Vec<PinStatus> {
        self.status.pins.iter().filter(|pin| pin.state != PinEffect::Ended.as_str()).cloned().collect()
    }

    /// Returns the message of a condition, if that condition is true.
    pub(super) fn true_condition(&self, kind: &str) -> Option<&str> {
        let condition = self.status.conditions.iter().find(|one| one.kind == kind && one.status == "True")?;
        Some(&condition.message)
    }

    /// Whether the status has yet to follow the last edit.
    pub(super) fn is_status_outdated(&self) -> bool {
        self.status.observed_generation < self.generation && self.refused_edit.is_none()
    }

    /// Says why no edit can take effect, and what to do. It would instead take effect with the correction.
    pub(super) fn obstacle(&self) -> Option<ErrorWithHelp> {
        let why = OneLine(self.refused_edit.as_deref()?);
        Some(with_help(
            format!("its last edit is refused: {why}"),
            "correct or revert that edit, and run this command again",
        ))
    }
}

impl PolicyClient {
    pub(super) async fn connect(
        name: &str,
        namespace: Option<String>,
        host: &Host,
        settings: &Settings,
        output: Output,
    ) -> Result<Self> {
        let (namespace, name) = match (name.split_once('/'), namespace) {
            (Some((written, _)), Some(flag)) if written != flag => {
                bail!(with_help(format!("{name} is not in namespace {flag}"), "leave out --namespace"))
            }
            (Some((written, name)), _) => (Some(written.to_owned()), name),
            (None, flag) => (flag, name),
        };
        let namespace = namespace.or_else(|| kube_clients::context_namespace(host, settings));
        let namespace = namespace.as_deref().unwrap_or("default");
        let choice = ServerChoice { admin: None, host, settings, output };
        choice.announce_host();
        let client = kube_clients::host(host, settings, "").await?;
        let kind = GroupVersionKind::gvk(POLICIES.group, POLICIES.version, POLICIES.kind);
        let api = Api::namespaced_with(client, namespace, &ApiResource::from_gvk_with_plural(&kind, POLICIES.plural));
        Ok(Self {
            api,
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            title: format!("TrafficPolicy {namespace}/{name}"),
            flags: choice.flags(None),
        })
    }

    pub(super) async fn read(&self) -> Result<PolicyState> {
        let object = self.api.get(&self.name).await.map_err(|error| self.explain("read", error))?;
        let unreadable = |part| format!("the {part} of {} cannot be read", self.title);
        let last_valid = LastValid::in_force(&object.data["status"], object.metadata.generation);
        let spec = last_valid.as_ref().map_or(&object.data["spec"], |(version, _)| &version.spec);
        let failover = Option::deserialize(&spec["failover"]).with_context(|| unreadable("spec"))?;
        let status = Option::deserialize(&object.data["status"]).with_context(|| unreadable("status"))?;
        Ok(PolicyState {
            generation: object.metadata.generation,
            failover: failover.unwrap_or_default(),
            refused_edit: last_valid.map(|(_, why)| why),
            status: status.unwrap_or_default(),
        })
    }

    /// Waits for at most [`REPORT_TIME`] until a condition about linked sites ends, and returns the last state.
    pub(super) async fn await_reports(&self, mut state: PolicyState, condition: &str) -> Result<PolicyState> {
        let deadline = Instant::now() + REPORT_TIME;
        while state.true_condition(condition).is_some() && Instant::now() < deadline {
            sleep(POLL).await;
            state = self.read().await?;
        }
        Ok(state)
    }

    /// Merges a patch into `spec.failover`, and checks that the API server has stored `field`.
    pub(super) async fn edit(&self, failover: Value, field: &str) -> Result<()> {
        let patch = json!({"spec": {"failover": failover}});
        let params = PatchParams { field_manager: Some(MANAGER.to_owned()), ..PatchParams::default() };
        let written = self.api.patch(&self.name, &params, &Patch::Merge(&patch)).await;
        let written = written.map_err(|error| self.explain("edit", error))?;
        if written.data["spec"]["failover"][field].is_null() {
            bail!(with_help(
                format!("the API server has dropped spec.failover.{field}"),
                "apply the current CRDs of mcdns"
            ));
        }
        Ok(())
    }

    fn explain(&self, verb: &str, error: kube::Error) -> anyhow::Error {
        let code = if let kube::Error::Api(status) = &error { status.code } else { 0 };
        let failure = Failure(error);
        let message = format!("cannot {verb} {}", self.title);
        let help = match code {
            403 => "ask for the rights to get and patch this policy",
            404 => "check -n; if the policy was created at a linked site, name that site with --context",
            _ => return anyhow!(failure).context(message),
        };
        with_help(format!("{message}: {failure}"), help).into()
    }

    /// Writes a message, and its help with the flags that lead to this host.
    pub(super) fn advise(&self, output: Output, message: &str, help: &Help) {
        output.advise(message, help.with_flags(&self.flags));
    }
}
