//! What records and Domains say of publishers, and what replicas share about them. Each provider has tests of its own.

use e2e::{
    Mcdns, World,
    api::kinds,
    mcdns::{Wanted, command},
    objects::{SYSTEM, domain, service_record, traffic_policy},
    providers::Providers,
    server::ADMINISTRATOR,
    until_equal,
};
use serde_json::{Value, json};

use crate::{
    common::{GLOBAL, ONE, TWO, galactic},
    holds::until_shared,
};

/// Publishes the zone.
pub(crate) fn publishing() -> Value {
    json!({"publish": {"manager": "prod", "to": [{"name": "tries", "zones": ["example.com"], "memory": {}}]}})
}

#[test]
fn a_domain_and_its_records_say_that_they_are_published() {
    let world = galactic();
    let mcdns = Wanted::new(&world).settings(&publishing()).start();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let domain = format!("{SYSTEM}/galactic");
    world.until_condition(kinds::DOMAIN, &domain, "Published.tries", "True", "Published");
    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Published.tries", "True", "Published");
}

#[test]
fn a_bulk_loss_is_held_at_the_publisher_told_on_the_domain_and_released_by_its_annotation() {
    let world = galactic();
    for number in 0..12 {
        let name = format!("test/web-{number}");
        world.host().create(kinds::SERVICE_RECORD, &service_record(&name, "galactic", &json!({})));
        world.api(1).serve(&name, &["192.0.2.7"]);
    }
    let mcdns = Wanted::new(&world).settings(&publishing()).start();
    let labels = "publisher=\"tries\",zone=\"example.com\"";
    let metric = |name: &str| mcdns.metric(name, labels);
    until_equal("everything is published", &Some(1.0), || metric("mcdns_publish_in_sync"));
    let domain = format!("{SYSTEM}/galactic");
    let published = metric("mcdns_publish_names");
    // One person at the host deletes most records at once.
    for number in 0..9 {
        world.host().delete(kinds::SERVICE_RECORD, &format!("test/web-{number}"));
    }
    // The checksum stands for exactly what is held, so for all of them: five names of each.
    let message = e2e::wait_for("everything is held that was deleted", || {
        let message = world.until_condition(kinds::DOMAIN, &domain, "Published.tries", "False", "Held");
        if message.starts_with("45 of 67 names") { Ok(message) } else { Err(message) }
    });
    world.until_warning("galactic", &["held"]);
    let (_, checksum) = message.split_once("mcdns.io/release: ").expect("how to release it");
    let left = metric("mcdns_publish_names");
    assert!(left > published.map(|names| names * 0.5), "most are still there: {left:?} of {published:?}");
    let annotation = json!({"metadata": {"annotations": {"mcdns.io/release": checksum}}});
    world.host().patch(kinds::DOMAIN, &domain, "", &annotation);
    world.until_condition(kinds::DOMAIN, &domain, "Published.tries", "True", "Published");
    assert!(metric("mcdns_publish_names") < left);
}

/// Starts a leader whose publishers hold the deletion of three names. Those alone would be below the limit.
pub(crate) fn hold_three_deletions(world: &World, providers: &Providers) -> Mcdns {
    set_texts(world, 15);
    let mcdns = providers.configure(Wanted::new(world)).start();
    until_equal("all names are published", &[15; 2], || count_texts(providers));
    set_texts(world, 10);
    until_equal("five names are deleted", &[10; 2], || count_texts(providers));
    set_texts(world, 7);
    until_publishers_hold(world, &mcdns);
    mcdns
}

/// Declares this many names with a TXT record.
fn set_texts(world: &World, count: usize) {
    let entry = |number| json!({"dnsName": format!("n{number}.example.com"), "recordType": "TXT", "targets": ["a"]});
    let object = json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": {"name": "many", "namespace": "test"},
            "spec": {"endpoints": (0..count).map(entry).collect::<Vec<_>>()}});
    world.host().apply(kinds::DNS_ENDPOINT, &object);
}

/// Counts the names of `set_texts` at each provider.
pub(crate) fn count_texts(providers: &Providers) -> [usize; 2] {
    providers.contents().map(|content| {
        (0..15).filter(|number| !content.resolve(&format!("n{number}.example.com"), "TXT").is_empty()).count()
    })
}

/// Waits until both publishers of the leader hold deletions, and the `ConfigMap` says so.
pub(crate) fn until_publishers_hold(world: &World, leader: &Mcdns) {
    until_equal("both publishers hold", &2, || publisher_checksums(leader).len());
    until_shared(world, "example.com at aws");
    until_shared(world, "example.com at webhook");
}

fn publisher_checksums(leader: &Mcdns) -> Vec<String> {
    let (_, listed, _) = command(&["release", "--admin", &leader.admin.to_string()]);
    listed.lines().filter_map(|line| Some(line.split_once("  publisher: ")?.0.to_owned())).collect()
}

#[test]
fn a_leader_without_state_holds_pending_deletions_only_during_a_hold() {
    let (world, providers) = (galactic(), Providers::start());
    hold_three_deletions(&world, &providers).stop();
    let mut second = providers.configure(Wanted::new(&world)).start();
    until_publishers_hold(&world, &second);
    assert_eq!(count_texts(&providers), [10; 2]);

    for checksum in publisher_checksums(&second) {
        let (succeeded, _, stderr) = command(&["release", &checksum, "--admin", &second.admin.to_string()]);
        assert!(succeeded, "{stderr}");
    }
    until_equal("the ConfigMap has no hold", &json!(""), || {
        let holds = world.host().read(kinds::CONFIG_MAP, &format!("{SYSTEM}/mcdns-holds")).expect("a ConfigMap");
        holds["data"]["summary"].clone()
    });
    second.stop();
    set_texts(&world, 6);
    let _third = providers.configure(Wanted::new(&world)).start();
    until_equal("a later deletion is applied", &[6; 2], || count_texts(&providers));
}

#[test]
fn a_discovered_host_has_a_dnsendpoint_a_policy_and_a_drain() {
    const HOST: &str = "www.example.com";
    let world = World::joined(2);
    let host = world.host();
    host.create(kinds::DOMAIN, &domain("galactic", "example.com"));
    let label = |value: Value| json!({"metadata": {"labels": {"mcdns.io/publish": value}}});
    for (number, name, dns_name, address) in
        [(1, "test/web", HOST, ONE), (2, "test/web", HOST, TWO), (1, "test/old", "old.example.com", ONE)]
    {
        world.api(number).ingress(name, dns_name, &[address]);
        world.api(number).patch(kinds::INGRESS, name, "", &label(json!("true")));
    }
    let settings = json!({"sources": {"discovery": {"domain": "galactic", "from": ["labels"]}}});
    let [web, old] = ["web", "old"].map(|name| format!("{SYSTEM}/mcdns.ingress.test.{name}"));
    let mut mcdns = Wanted::new(&world).settings(&settings).start();
    world.until_endpoints(&web, &[&format!("{HOST} 60 A {ONE} {TWO}")]);
    world.until_endpoints(&old, &[&format!("old.example.com 60 A {ONE}")]);

    // A successor without state neither serves nor keeps what was left behind.
    mcdns.stop();
    std::fs::remove_dir_all(mcdns.folder().join("state")).expect("a state directory");
    world.api(1).patch(kinds::INGRESS, "test/old", "", &label(Value::Null));
    mcdns.revive();
    until_equal("the orphan", &Some(404), || host.read(kinds::DNS_ENDPOINT, &old).err().map(|refused| refused.code));
    mcdns.until_code("old.example.com", "NXDOMAIN");

    host.namespace("test");
    let spec =
        json!({"targetRefs": [{"kind": "Ingress", "name": "web"}], "failover": {"tiers": [{"clusters": ["c1"]}]}});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy("test/web", &spec));
    world.until_condition(kinds::TRAFFIC_POLICY, "test/web", "Healthy", "True", "Healthy");
    let record = &world.status(kinds::TRAFFIC_POLICY, "test/web")["records"][0];
    assert_eq!([&record["kind"], &record["name"], &record["host"]], ["Ingress", "web", HOST]);
    world.until_endpoints(&web, &[&format!("{HOST} 60 A {ONE}")]);

    let kubeconfig = world.kubeconfig("host", ADMINISTRATOR);
    let live = |line: &str| {
        let flags = ["--kubeconfig", kubeconfig.to_str().expect("a path")];
        let (succeeded, stdout, stderr) = command(&line.split(' ').chain(flags).collect::<Vec<_>>());
        (succeeded, stdout + &stderr)
    };
    until_equal("the report is current", &true, || {
        let (succeeded, output) = live("simulate --fail-cluster c1");
        succeeded && output.contains("1 name would move")
    });
    // With another Lease, a command finds no report and falls back to the DNSEndpoints.
    let other = mcdns.folder().join("other.yaml");
    std::fs::write(&other, "{version: 1, sources: {kubernetes: {lease: {name: other}}}}").expect("a settings file");
    let unreported = |line: &str| format!("{line} --settings {}", other.display());
    for (line, succeeds, parts) in [
        ("explain www.example.com", true, &["Ingress test/web", "A NOERROR", ONE, TWO][..]),
        ("records", true, &["www.example.com. 30 IN A 192.0.2.1"]),
        ("simulate --fail-cluster c1", true, &["1 name would move"]),
        ("drain c1 --dry-run", true, &["1 name would move"]),
        ("drain c1 --record HTTPRoute/test/web", false, &["matches no record"]),
        (&unreported("explain www.example.com"), true, &["is a name of Ingress test/web", "A NOERROR", ONE, "--admin"]),
        (&unreported("records"), true, &["www.example.com. 60 IN A 192.0.2.1", "does not read members"]),
        (&unreported("simulate --fail-cluster c1"), false, &["leaves out 1 discovered workload"]),
        (&unreported("drain c1 --dry-run"), false, &["leaves out 1 discovered workload"]),
        (&unreported("drain elsewhere"), true, &["no KubeFedCluster elsewhere", "created drain"]),
        ("drain c1 --record Ingress/test/web --over 0s --ttl 60s", true, &["created drain"]),
    ] {
        let (succeeded, output) = live(line);
        assert!(succeeded == succeeds && parts.iter().all(|part| output.contains(part)), "{line}\n{output}");
    }
    world.until_condition(kinds::DRAIN, &format!("{SYSTEM}/elsewhere"), "Accepted", "False", "UnknownCluster");
    mcdns.until_data(HOST, &[TWO]);
    world.until_endpoints(&web, &[&format!("{HOST} 60 A {TWO}")]);
    assert!(!mcdns.log().contains("not written"), "{}", mcdns.log());
}
