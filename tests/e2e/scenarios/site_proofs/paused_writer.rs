//! The publishing process is stopped with one batch on its way and another still to send.
//!
//! Both batches only create names that nobody else writes, so nothing but the lease can make them fail.

use e2e::api::kinds;
use rustix::process::Signal;
use support::proxy::Hold;

use super::proof::{AGENT, ALL, BACKEND, PLAIN, SERVERS, name, prove, same};

#[test]
fn the_write_of_a_deposed_holder_fails() {
    prove(|proof| {
        // The destinations may have different holders.
        let holders = proof.destinations.holders().map(|holder| holder.expect("a lease"));
        let (paused, running): (Vec<&str>, Vec<&str>) =
            SERVERS.into_iter().partition(|server| holders.iter().any(|holder| holder == server));
        let (mark, stale) = (proof.destinations.mark(), [201, 202].map(|host| proof.sites[AGENT].address(host)));
        let gates = proof.destinations.gates.each_ref();
        let are_gates = |state: Hold| gates.iter().try_for_each(|gate| same("a gate", &gate.hold_state(), &state));

        let common_prefix = proof.sites[AGENT].address(20);
        for gate in gates {
            gate.hold(&common_prefix);
        }
        proof.sites[AGENT].deploy("shop/sent", &stale[0]);
        proof.until("a batch is on its way to each destination", || are_gates(Hold::Holding(common_prefix.clone())));
        proof.sites[AGENT].deploy("shop/queued", &stale[1]);
        proof.until_served(&paused, &name("queued"), &stale[1..]);
        for &server in &paused {
            proof.sites[server].mcdns.signal(Signal::STOP);
        }

        for service in ["shop/sent", "shop/queued"] {
            proof.sites[AGENT].api().delete(kinds::SERVICE, service);
        }
        let current = proof.addresses(&[AGENT], BACKEND);
        proof.sites[AGENT].deploy("shop/current", &current[0]);
        proof.until_held_by(&running);
        proof.until_everywhere(&running, "current", &current);

        // Throttling must not be the reason for the failure.
        proof.destinations.route53.set_throttling(false);
        let (taken_over, calls) = (proof.destinations.mark(), proof.destinations.route53.log().len());
        for gate in gates {
            gate.release();
        }
        proof.until("both destinations answer the late batch", || are_gates(Hold::Answered));
        let log = proof.destinations.route53.log();
        let late =
            log[calls..].iter().find(|call| call.identity == holders[1]).and_then(|call| call.refused.as_deref());
        proof.check("Route 53 refuses the late batch", same("its error", &late, &Some("InvalidChangeBatch")));
        // What etcd has sent may belong to a watch. The writer must not cancel its transaction before etcd has run it.
        proof.until_renewed(1);
        for &server in &paused {
            proof.sites[server].mcdns.signal(Signal::CONT);
        }

        proof.until_everywhere(&SERVERS, "current", &current);
        proof.until_everywhere(&SERVERS, "plain", &proof.addresses(&ALL, PLAIN));
        proof.until_renewed(2);
        proof.check_never_published(mark, &stale);
        proof.check_versions("the deposed holder writes nothing", taken_over, |version| {
            same("current", &version.addresses(&name("current")), &current)?;
            same("a paused holder", &version.holder.as_deref().filter(|holder| paused.contains(holder)), &None)
        });
    });
}
