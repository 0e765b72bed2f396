//! `mcdns pin`: keeps the workloads of a policy on a standby, whatever the health of the earlier tiers.

use anyhow::Result;
use mcdns_crds::traffic::{format_time, parse_time};
use mcdns_model::{
    Timestamp,
    check::{Command, ErrorWithHelp, OneLine, with_help},
    collections::SortedSet,
    command, help,
    traffic::failback::{PIN_UNCONFIRMED, PinRequest},
};
use mcdns_runtime::now;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{
    Outcome,
    policy_client::{POLL, PolicyClient, PolicyState, TIMEOUT},
    single_thread_runtime,
};
use crate::{args::Pin, output::Output, settings::Settings};

/// Writes `spec.failover.pin`, and waits until the pin applies.
pub(super) fn pin(arguments: &Pin, settings: &Settings, output: Output) -> Result<Outcome> {
    let Pin { policy, namespace, to, dry_run, host } = arguments;
    single_thread_runtime()?.block_on(async {
        let policy = PolicyClient::connect(policy, namespace.clone(), host, settings, output).await?;
        let state = policy.read().await?;
        let failback = command!("mcdns failback {} -n {}", policy.name, policy.namespace);
        if let Some(refusal) = state.obstacle().or_else(|| refusal(&state, to, failback)) {
            policy.advise(output, &format!("{} was not changed, because {refusal}", policy.title), &refusal.help);
            return Ok(Outcome::Findings);
        }
        let workloads: SortedSet<_> =
            state.status.records.iter().map(|one| format!("{} {}", one.health.kind, one.health.name)).collect();
        for workload in workloads {
            output.print(&format!(
                "{}: the tiers before {to} leave the answers, even if {to} is not ready\n",
                OneLine(&workload)
            ))?;
        }
        if *dry_run {
            output.say("nothing was changed, because this is a dry run");
            return Ok(Outcome::Fine);
        }
        let request = PinRequest { time: next_time(&state, now()), cluster: to.as_str().into() };
        policy.edit(json!({"pin": {"cluster": to, "time": format_time(request.time.0)}}), "pin").await?;
        await_pin(&policy, &request, output).await
    })
}

/// Says why a cluster cannot be pinned, and what to do. `failback` ends the pins of the policy.
fn refusal(
    PolicyState { failover, status, .. }: &PolicyState,
    cluster: &str,
    failback: Command,
) -> Option<ErrorWithHelp> {
    if failover.failback.as_deref() != Some("Manual") {
        return Some(with_help(
            "its failback is automatic",
            help!("set spec.failover.failback to Manual, or use {}", command!("mcdns drain CLUSTER")),
        ));
    }
    // Until a leader has written the status, only the clusters that the tiers name are known.
    let named = || failover.tiers.iter().skip(1).flat_map(|tier| tier.clusters.clone()).collect();
    let standbys = status.standbys.clone().unwrap_or_else(named);
    if standbys.iter().any(|standby| standby == cluster) {
        return None;
    }
    let choice = if standbys.is_empty() {
        "deploy every workload of the policy in a cluster of a later tier".to_owned()
    } else {
        format!("choose one of: {}", OneLine(&standbys.join(", ")))
    };
    Some(with_help(
        format!("{cluster} is in the first tier, or lacks a workload"),
        help!("{choice}; {} returns to the first tier", failback),
    ))
}

/// Returns a time after that of every known pin, even if another clock is ahead.
fn next_time(PolicyState { failover, status, .. }: &PolicyState, now: Timestamp) -> Timestamp {
    let known = status.pins.iter().map(|pin| &pin.creation_time).chain(failover.pin.as_ref().map(|pin| &pin.time));
    known.filter_map(|time| parse_time(time)).map(|time| Timestamp(time + 1)).fold(now, Timestamp::max)
}

async fn await_pin(policy: &PolicyClient, request: &PinRequest, output: Output) -> Result<Outcome> {
    let id = request.id();
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        let state = policy.read().await?;
        if state.current_pins().iter().any(|pin| pin.id == *id) {
            let state = policy.await_reports(state, PIN_UNCONFIRMED).await?;
            output.say(&format!("{} is pinned to {} (pin {id}); {}", policy.title, request.cluster, reach(&state)));
            return Ok(Outcome::Fine);
        }
        sleep(POLL).await;
    }
    policy.advise(
        output,
        "spec.failover.pin is written, but the status does not have the pin",
        &help!(
            "{} shows whether a leader runs and accepts the policy; if it shows a newer pin, run this command again",
            command!("mcdns status")
        ),
    );
    Ok(Outcome::Findings)
}

/// Says which clients follow the pin.
fn reach(state: &PolicyState) -> String {
    let Some(unconfirmed) = state.true_condition(PIN_UNCONFIRMED) else {
        return "clients follow within the TTL".to_owned();
    };
    let help = help!(
        "while such a site runs, its name servers and publishers may lead to an earlier tier, so stop the old primary \
         before you promote the standby; {} warns until every site has the pin",
        command!("mcdns status")
    );
    format!("{}{}", OneLine(unconfirmed), help.line())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value};

    use super::*;

    fn policy(failback: &str, status: Value) -> PolicyState {
        let failover = json!({"failback": failback, "tiers": [{"clusters": ["ohio"]}, {"clusters": ["tokyo"]}]});
        PolicyState {
            failover: from_value(failover).unwrap(),
            status: from_value(status).unwrap(),
            ..PolicyState::default()
        }
    }

    #[test]
    fn only_a_standby_of_a_manual_policy_can_be_pinned() {
        let accepts = |failback, status, cluster| {
            refusal(&policy(failback, status), cluster, command!("mcdns failback db")).is_none()
        };
        assert!(accepts("Manual", json!({}), "tokyo"));
        assert!(accepts("Manual", json!({"standbys": ["paris"]}), "paris"));
        assert!(!accepts("Manual", json!({"standbys": []}), "tokyo"));
        assert!(!accepts("Manual", json!({}), "ohio"));
        assert!(!accepts("Automatic", json!({}), "tokyo"));
    }

    #[test]
    fn clients_are_said_to_follow_only_if_every_site_has_confirmed_the_pin() {
        let message = "the pin is not confirmed by site ohio (publisher bind)";
        let conditions = json!([{"type": "PinUnconfirmed", "status": "True", "message": message}]);
        assert_eq!(reach(&policy("Manual", json!({"conditions": conditions}))).lines().next(), Some(message));
        assert_eq!(reach(&policy("Manual", json!({}))), "clients follow within the TTL");
    }

    #[test]
    fn the_time_is_after_every_known_pin() {
        let state = policy("Manual", json!({"pins": [{"creationTime": "1970-01-01T00:00:09Z", "state": "Ended"}]}));
        assert_eq!(next_time(&state, Timestamp(5_000)), Timestamp(9_001));
        assert_eq!(next_time(&state, Timestamp(20_000)), Timestamp(20_000));
    }
}
