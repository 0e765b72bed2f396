//! The sites lose each other, while all backends and both destinations stay reachable.

use e2e::destinations;

use super::{
    monitor::Monitor,
    proof::{ALL, BACKEND, PLAIN, Proof, SERVERS, answers, name, prove, same},
};

#[test]
fn no_checked_name_changes_and_a_lease_moves_at_most_once() {
    prove(|proof| {
        let [_, holder] = proof.destinations.holders();
        isolate_and_heal(proof, &[&holder.expect("a lease")]);
        isolate_and_heal(proof, &SERVERS);
    });
}

/// Cuts each of these servers off from all other sites.
fn isolate_and_heal(proof: &Proof<'_>, isolated: &[&str]) {
    let checked = [(name("web"), proof.addresses(&ALL, BACKEND)), (name("pay"), proof.addresses(&["ohio"], BACKEND))];
    let monitors = proof.servers().map(|server| {
        let checked = checked.clone();
        Monitor::start(move || checked.iter().try_for_each(|(name, addresses)| answers(server, name, addresses)))
    });
    let mark = proof.destinations.mark();
    proof.network.partition(&isolated.iter().map(|&server| proof.sites[server].region).collect::<Vec<_>>());

    // The name without a health check shows that the sites are silent, and that their grace period is over.
    let connected: Vec<&str> = ALL.into_iter().filter(|site| !isolated.contains(site)).collect();
    for server in SERVERS {
        let heard = if isolated.contains(&server) { vec![server] } else { connected.clone() };
        proof.until_served(&[server], &name("plain"), &proof.addresses(&heard, PLAIN));
    }
    if isolated.len() == 1 {
        proof.until_held_by(&connected);
    }
    proof.until_renewed(4);
    proof.network.heal();
    proof.until_everywhere(&SERVERS, "plain", &proof.addresses(&ALL, PLAIN));
    proof.until_renewed(3);

    for (server, monitor) in SERVERS.iter().zip(monitors) {
        proof.check(&format!("no checked name changes at {server}"), monitor.finish());
    }
    proof.check_versions("no checked name changes", mark, |version| {
        checked.iter().try_for_each(|(name, addresses)| same(name, &version.addresses(name), addresses))
    });
    for (destination, versions) in destinations::NAMES.iter().zip(proof.destinations.since(mark)) {
        let mut holders: Vec<_> = versions.into_iter().map(|version| version.holder).collect();
        holders.dedup();
        let result = if holders.len() <= 2 && !holders.contains(&None) { Ok(()) } else { Err(format!("{holders:?}")) };
        proof.check(&format!("the lease in {destination} moves at most once"), result);
    }
}
