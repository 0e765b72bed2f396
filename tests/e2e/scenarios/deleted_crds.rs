//! Objects that vanish with their CRD are held however few.

use e2e::{Asker, Mcdns, api::kinds, objects::traffic_policy, wait_for};
use serde_json::json;

use crate::{
    common::{GLOBAL, ONE, TWO, galactic},
    holds::{release, until_shared},
};

#[test]
fn deleting_the_crds_of_policies_and_clusters_changes_no_answer() {
    let world = galactic();
    let host = world.host();
    let delete_crd = |name| {
        host.delete(kinds::DEFINITION, name);
        wait_for("the CRD is gone", || host.read(kinds::DEFINITION, name).err().ok_or("it exists"));
    };
    let policy = traffic_policy("test/nginx", &json!({"failover": {"tiers": [{"clusters": ["c1"]}]}}));
    host.create(kinds::TRAFFIC_POLICY, &policy);
    let mut first = Mcdns::start(&world);
    first.until_data(GLOBAL, &[ONE]);

    let asker = Asker::start(&[first.server], &[(GLOBAL, &[&[ONE]])]);
    delete_crd("trafficpolicies.mcdns.io");
    let checksum = until_shared(&world, "1 TrafficPolicy");
    asker.finish(0);

    // One replica starts without state, and one with it.
    first.stop();
    let mut second = Mcdns::start(&world);
    first.revive();
    for mcdns in [&mut first, &mut second] {
        mcdns.until_ready();
        assert_eq!(mcdns.ask(GLOBAL).expect("an answer").data, [ONE]);
        mcdns.until_page("/readyz", |_, page| page.contains(&checksum));
    }
    release(&world, &second, "1 TrafficPolicy");
    for mcdns in [&first, &second] {
        mcdns.until_data(GLOBAL, &[ONE, TWO]);
    }

    let asker = Asker::start(&[first.server, second.server], &[(GLOBAL, &[&[ONE, TWO]])]);
    delete_crd("kubefedclusters.core.kubefed.io");
    until_shared(&world, "2 KubeFedCluster");
    asker.finish(0);
    first.stop();
    second.stop();
    world.chart().install(host);
}
