//! `mcdns failback`: ends the pins that keep workloads on the tier to which they have failed over.
//!
//! The command reads and writes only the TrafficPolicy, so that the team that owns the policy can run it.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use kube::{
    Api,
    api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams},
};
use mcdns_api::internal::{PinStatus, PolicyStatus};
use mcdns_control::join::Failure;
use mcdns_model::{check::OneLine, traffic::failback::PinEffect};
use serde::Deserialize as _;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{Outcome, kube_clients, server_choice::ServerChoice, single_thread_runtime};
use crate::{args::Failback, output::Output, settings::Settings};

/// Field manager of `spec.failover.resume`.
const MANAGER: &str = "mcdns-failback";
/// How long the leader may take to end the pins. It allows for one change of leader.
const TIMEOUT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(250);

/// One TrafficPolicy in the host.
struct PolicyClient {
    api: Api<DynamicObject>,
    name: String,
    /// `TrafficPolicy namespace/name`.
    title: String,
}

/// Ends the pins of a policy.
pub(super) fn failback(arguments: &Failback, settings: &Settings, output: Output) -> Result<Outcome> {
    let of_context = || kube_clients::context_namespace(&arguments.host, settings);
    let namespace = arguments.namespace.clone().or_else(of_context).unwrap_or_else(|| "default".to_owned());
    ServerChoice { admin: None, host: &arguments.host, settings, output }.announce_host();
    single_thread_runtime()?.block_on(async {
        let client = kube_clients::host(&arguments.host, settings, "").await?;
        let policy = PolicyClient::new(client, &namespace, &arguments.policy);
        let pins = policy.pins().await?;
        if pins.is_empty() {
            output.say(&format!(
                "{} has no pin, so no failback is waiting; with `failback: Manual`, a workload is pinned about 30 s \
                 after it fails over",
                policy.title
            ));
            return Ok(Outcome::Fine);
        }
        for pin in &pins {
            output.print(&(describe(pin) + "\n"))?;
        }
        if !arguments.force && pins.iter().any(lacks_healthy_tier) {
            output.say(
                "nothing was changed, because an earlier tier is not healthy\n  help: `mcdns explain NAME` shows why; \
                 --force ends the pins anyway, and a workload that stays failed over is pinned again",
            );
            return Ok(Outcome::Findings);
        }
        if arguments.dry_run {
            output.say("nothing was changed, because this is a dry run");
            return Ok(Outcome::Fine);
        }
        policy.resume(&pins).await?;
        policy.await_end(&pins, output).await
    })
}

/// Whether the pinned pools would keep traffic without the pin, or no pool would be healthy.
fn lacks_healthy_tier(pin: &PinStatus) -> bool {
    let is_void = pin.state == PinEffect::Void.as_str();
    !is_void && (pin.next_pools.is_empty() || pin.next_pools.iter().any(|pool| pin.pools.contains(pool)))
}

/// Says since when a pin has applied, and what moves when it ends.
fn describe(pin: &PinStatus) -> String {
    let pools = pin.pools.join(", ");
    let next = pin.next_pools.join(", ");
    let effect = if pin.state == PinEffect::Void.as_str() {
        format!("{pools} is in the first tier now, so no traffic moves")
    } else if lacks_healthy_tier(pin) {
        format!("no earlier tier is healthy for all of its names, so traffic stays on {pools}")
    } else if pin.state == PinEffect::Refused.as_str() {
        format!("this site has kept serving {next}; at the other sites, traffic moves there from {pools}")
    } else {
        format!("traffic moves from {pools} to {next}")
    };
    let PinStatus { kind, name, id, failover_time, .. } = pin;
    OneLine(&format!("{kind} {name} failed over at {failover_time} (pin {id}): {effect}")).to_string()
}

impl PolicyClient {
    fn new(client: kube::Client, namespace: &str, name: &str) -> Self {
        let kind = GroupVersionKind::gvk("mcdns.io", "v1alpha1", "TrafficPolicy");
        let api = Api::namespaced_with(client, namespace, &ApiResource::from_gvk_with_plural(&kind, "trafficpolicies"));
        Self { api, name: name.to_owned(), title: format!("TrafficPolicy {namespace}/{name}") }
    }

    /// Returns the pins that have not ended.
    async fn pins(&self) -> Result<Vec<PinStatus>> {
        let object = self.api.get(&self.name).await.map_err(|error| self.explain("read", error))?;
        let status = Option::<PolicyStatus>::deserialize(&object.data["status"]);
        let status = status.with_context(|| format!("the status of {} cannot be read", self.title))?;
        let mut pins = status.unwrap_or_default().pins;
        pins.retain(|pin| pin.state != PinEffect::Ended.as_str());
        Ok(pins)
    }

    async fn resume(&self, pins: &[PinStatus]) -> Result<()> {
        let ids: Vec<&str> = pins.iter().map(|pin| &*pin.id).collect();
        let patch = json!({"spec": {"failover": {"resume": ids.join(",")}}});
        let params = PatchParams { field_manager: Some(MANAGER.to_owned()), ..PatchParams::default() };
        let written = self.api.patch(&self.name, &params, &Patch::Merge(&patch)).await;
        let written = written.map_err(|error| self.explain("edit", error))?;
        if written.data["spec"]["failover"]["resume"].is_null() {
            bail!("the API server has dropped spec.failover.resume\n  help: apply the current CRDs of mcdns");
        }
        Ok(())
    }

    async fn await_end(&self, resumed: &[PinStatus], output: Output) -> Result<Outcome> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let remaining = self.pins().await?;
            if remaining.is_empty() {
                output.say(&format!("{} has failed back; clients follow within the TTL", self.title));
                return Ok(Outcome::Fine);
            }
            if remaining.iter().all(|pin| resumed.iter().all(|other| other.id != pin.id)) {
                output.say("a new pin was made meanwhile\n  help: run this command again");
                return Ok(Outcome::Findings);
            }
            if Instant::now() >= deadline {
                output.say(
                    "spec.failover.resume is written, but the status still has the pin\n  help: `mcdns status` shows \
                     whether a leader runs and accepts the policy",
                );
                return Ok(Outcome::Findings);
            }
            sleep(POLL).await;
        }
    }

    fn explain(&self, verb: &str, error: kube::Error) -> anyhow::Error {
        let code = if let kube::Error::Api(status) = &error { status.code } else { 0 };
        let failure = Failure(error);
        let help = match code {
            403 => "\n  help: ask for the rights to get and patch this policy",
            404 => "\n  help: check -n; if the policy was created at a linked site, name that site with --context",
            _ => failure.help(),
        };
        anyhow!("cannot {verb} {}: {failure}{help}", self.title)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pin_says_what_moves_and_only_an_unhealthy_tier_needs_force() {
        for (state, next, needs_force, effect) in [
            ("Active", &["ohio"][..], false, "traffic moves from tokyo to ohio"),
            ("Active", &["tokyo"], true, "so traffic stays on tokyo"),
            ("Active", &["ohio", "tokyo"], true, "so traffic stays on tokyo"),
            ("Active", &[], true, "so traffic stays on tokyo"),
            ("Void", &[], false, "so no traffic moves"),
            ("Refused", &["ohio"], false, "traffic moves there from tokyo"),
        ] {
            let next_pools = next.iter().map(ToString::to_string).collect();
            let pin =
                PinStatus { state: state.into(), pools: vec!["tokyo".into()], next_pools, ..PinStatus::default() };
            assert_eq!(lacks_healthy_tier(&pin), needs_force, "{state} {next:?}");
            assert!(describe(&pin).ends_with(effect), "{}", describe(&pin));
        }
    }
}
