//! `mcdns failback`: ends the pins that keep workloads on the tier to which they have failed over.

use anyhow::Result;
use mcdns_crds::{policy::PinStatus, traffic::parse_time};
use mcdns_model::{
    Timestamp,
    check::{ErrorWithHelp, OneLine, with_help},
    collections::SortedSet,
    command, help,
    traffic::{
        after,
        failback::{PinEffect, TIERS_DIFFER},
    },
};
use mcdns_runtime::now;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{
    Outcome,
    policy_client::{POLL, PolicyClient, PolicyState, TIMEOUT},
    single_thread_runtime,
};
use crate::{args::Failback, output::Output, settings::Settings};

/// Ends the pins of a policy.
pub(super) fn failback(arguments: &Failback, settings: &Settings, output: Output) -> Result<Outcome> {
    single_thread_runtime()?.block_on(async {
        let policy =
            PolicyClient::connect(&arguments.policy, arguments.namespace.clone(), &arguments.host, settings, output)
                .await?;
        let mut state = policy.read().await?;
        if !arguments.force {
            state = await_status(&policy, state).await?;
            state = policy.await_reports(state, TIERS_DIFFER).await?;
        }
        if let Some(due) = next_pin(&state) {
            output.say(&format!(
                "a workload has just failed over; the failback waits for its pin, which is due at {}",
                due.to_utc()
            ));
        }
        while !arguments.dry_run && next_pin(&state).is_some_and(|due| now() < after(due, TIMEOUT)) {
            sleep(POLL).await;
            state = policy.read().await?;
        }
        let outcome = end_pins(&policy, &state, arguments, output).await?;
        if !arguments.dry_run && next_pin(&state).is_some() {
            policy.advise(
                output,
                "the pin that was due has not formed, so that workload stays failed over",
                &help!(
                    "{} shows whether a leader runs, and whether another site still serves the earlier tier",
                    command!("mcdns status")
                ),
            );
            return Ok(Outcome::Findings);
        }
        Ok(outcome)
    })
}

/// Waits until the status of a pinned policy follows its last edit, which may have changed the tiers.
async fn await_status(policy: &PolicyClient, mut state: PolicyState) -> Result<PolicyState> {
    let deadline = Instant::now() + TIMEOUT;
    while state.is_status_outdated() && !state.current_pins().is_empty() && Instant::now() < deadline {
        sleep(POLL).await;
        state = policy.read().await?;
    }
    Ok(state)
}

fn next_pin(state: &PolicyState) -> Option<Timestamp> {
    parse_time(state.status.next_pin_time.as_deref()?).map(Timestamp)
}

async fn end_pins(policy: &PolicyClient, state: &PolicyState, arguments: &Failback, output: Output) -> Result<Outcome> {
    let pins = state.current_pins();
    if pins.is_empty() {
        if next_pin(state).is_none() {
            output.say(&format!("{} has no pin, so no failback is waiting", policy.title));
        }
        return Ok(Outcome::Fine);
    }
    if state.true_condition(TIERS_DIFFER).is_some() {
        output.say("the sites have different tiers, so the following holds only for this site");
    }
    for pin in &pins {
        output.print(&(describe(pin) + "\n"))?;
    }
    let unless_forced = || if arguments.force { None } else { refusal(state, &policy.namespace) };
    if let Some(refusal) = state.obstacle().or_else(unless_forced) {
        policy.advise(output, &format!("nothing was changed, because {refusal}"), &refusal.help);
        return Ok(Outcome::Findings);
    }
    if arguments.dry_run {
        output.say("nothing was changed, because this is a dry run");
        return Ok(Outcome::Fine);
    }
    let ids: SortedSet<&str> = pins.iter().map(|pin| &*pin.id).collect();
    let mut patch = json!({"resume": Vec::from_iter(ids).join(",")});
    if state.failover.pin.is_some() {
        // A later `resume` replaces this one, and the field would then pin workloads that are added to the policy.
        patch["pin"] = Value::Null;
    }
    policy.edit(patch, "resume").await?;
    await_end(policy, &pins, output).await
}

/// Says why the pins end only with `--force`, and what to do.
fn refusal(state: &PolicyState, namespace: &str) -> Option<ErrorWithHelp> {
    if state.is_status_outdated() {
        return Some(with_help(
            "the status does not follow the last edit of the policy",
            help!("{} shows whether a leader runs; --force ends the pins anyway", command!("mcdns status")),
        ));
    }
    if let Some(difference) = state.true_condition(TIERS_DIFFER) {
        return Some(with_help(
            OneLine(difference).to_string(),
            "give the policy the same spec.failover.tiers at every site; --force ends the pins anyway, and each site \
             then serves its own first healthy tier",
        ));
    }
    if state.current_pins().iter().any(lacks_healthy_tier) {
        return Some(with_help(
            "an earlier tier is not healthy",
            help!(
                "{} shows why; --force ends the pins anyway, and a workload that stays failed over is pinned again",
                command!("mcdns status -n {}", namespace)
            ),
        ));
    }
    None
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
    let event = if pin.by_person { "was pinned by a person" } else { "failed over" };
    OneLine(&format!("{kind} {name} {event} at {failover_time} (pin {id}): {effect}")).to_string()
}

async fn await_end(policy: &PolicyClient, resumed: &[PinStatus], output: Output) -> Result<Outcome> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let remaining = policy.read().await?.current_pins();
        if remaining.is_empty() {
            output.say(&format!("{} has failed back; clients follow within the TTL", policy.title));
            return Ok(Outcome::Fine);
        }
        if remaining.iter().all(|pin| resumed.iter().all(|other| other.id != pin.id)) {
            output.advise("a new pin was made meanwhile", "run this command again");
            return Ok(Outcome::Findings);
        }
        if Instant::now() >= deadline {
            policy.advise(
                output,
                "spec.failover.resume is written, but the status still has the pin",
                &help!("{} shows whether a leader runs and accepts the policy", command!("mcdns status")),
            );
            return Ok(Outcome::Findings);
        }
        sleep(POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_void_pin_needs_force_while_a_site_has_other_tiers_or_the_status_is_outdated() {
        let refusal_of = |observed: i64, conditions: Value| {
            let status = json!({"observedGeneration": observed, "conditions": conditions, "pins": [{"state": "Void"}]});
            let status = serde_json::from_value(status).unwrap();
            refusal(&PolicyState { generation: Some(2), status, ..PolicyState::default() }, "shop")
        };
        let differ = json!([{"type": "TiersDiffer", "status": "True", "message": "site ohio has other tiers"}]);
        assert_eq!(refusal_of(2, differ).unwrap().message, "site ohio has other tiers");
        assert!(refusal_of(1, json!([])).unwrap().message.starts_with("the status does not follow"));
        assert_eq!(refusal_of(2, json!([])), None);
    }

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
