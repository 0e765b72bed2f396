//! Input that is wrong: it is said where it stands, with what to do, and nothing else suffers.

use e2e::{
    Asker, Mcdns, World,
    api::{Kind, kinds},
    authority::Authority,
    manifests,
    objects::{SYSTEM, domain, service_record},
    wait_for,
};
use serde_json::json;
use support::free_address;

use crate::common::{ENDPOINTS, FIRST, GLOBAL, ONE, TWO, galactic};

const ROLE: Kind = Kind { plural: "roles", namespaced: true, ..kinds::CLUSTER_ROLE };

#[test]
fn members_that_cannot_be_read_say_why_and_the_others_are_not_touched() {
    let mut world = galactic();
    let good = world.credentials(1);
    let cases = [
        ("wrong-token", "wrong.token.here".to_owned(), good.bundle.clone(), good.endpoint.clone(), "Unauthorized"),
        ("expired", world.member(1).expired_token(), good.bundle.clone(), good.endpoint.clone(), "Unauthorized"),
        (
            "wrong-authority",
            good.token.clone(),
            Authority::new("nobody knows it").bundle(),
            good.endpoint.clone(),
            "CertificateRejected",
        ),
        (
            "unreachable",
            good.token.clone(),
            good.bundle.clone(),
            format!("https://{}", free_address()),
            "ClusterNotReachable",
        ),
    ];
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let asker = Asker::start(&[mcdns.server], &[(GLOBAL, &[&[ONE, TWO]])]);
    for (name, token, bundle, endpoint, _) in &cases {
        let member = e2e::world::Member { endpoint: endpoint.clone(), bundle: bundle.clone(), token: token.clone() };
        world.register(name, &member);
    }
    for (name, .., reason) in &cases {
        let message = world.until_reason(name, reason);
        assert!(message.len() > 20, "{name}: the next step for a person: {message}");
        world.until_warning(name, &[]);
        let metric = |metric| mcdns.metric(metric, &format!("cluster=\"{name}\""));
        e2e::until_equal("metrics say so", &(Some(0.0), true), || {
            (metric("mcdns_member_probe_ok"), metric("mcdns_source_errors_total") > Some(0.0))
        });
    }
    // Mended, a cluster is well without a restart.
    for name in ["wrong-token", "unreachable"] {
        world.register(name, &good);
        world.until_cluster(name, "Ready", "True", "ClusterReady");
    }
    asker.finish(50);
}

#[test]
fn a_cluster_without_its_secret_says_so_and_one_whose_secret_asks_for_a_program_is_refused() {
    let world = galactic();
    let good = world.credentials(1);
    for name in ["no-secret", "program"] {
        world.register(name, &good);
    }
    world.host().delete(kinds::SECRET, &format!("{SYSTEM}/no-secret-token"));
    let program = "apiVersion: v1\nkind: Config\nusers: [{name: u, user: {exec: {command: /bin/touch}}}]\n";
    let encoded = data_encoding::BASE64.encode(program.as_bytes());
    world.host().patch(
        kinds::SECRET,
        &format!("{SYSTEM}/program-token"),
        "",
        &json!({"data": {"token": null, "ca.crt": null, "kubeconfig": encoded}}),
    );
    let mcdns = Mcdns::start(&world);
    for name in ["no-secret", "program"] {
        world.until_reason(name, "Misconfigured");
        world.until_warning(name, &[]);
    }
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
}

#[test]
fn a_member_that_grants_too_little_says_what_is_missing() {
    let world = galactic();
    let role = |rules: serde_json::Value| {
        let mut role =
            manifests::member().into_iter().find(|(kind, _)| *kind == kinds::CLUSTER_ROLE).expect("a role").1;
        role["rules"] = rules;
        world.api(2).apply(kinds::CLUSTER_ROLE, &role);
    };
    let whole = manifests::member().into_iter().find(|(kind, _)| *kind == kinds::CLUSTER_ROLE).expect("a role").1;
    let rules = whole["rules"].as_array().expect("rules").clone();
    let without: Vec<_> = rules.iter().filter(|rule| rule["resources"] != json!(["endpointslices"])).cloned().collect();
    role(json!(without));
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(FIRST, &[ONE]);
    world.until_warning("c2", &["endpointslices"]);
    world.until_cluster("c2", "EndpointSliceUnreadable", "True", "Forbidden");
    role(json!(rules));
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.until_cluster("c2", "EndpointSliceUnreadable", "False", "Readable");
}

#[test]
fn a_host_that_grants_too_little_is_still_read_as_far_as_it_goes() {
    let world = galactic();
    let allow = forbid(&world, kinds::CLUSTER_ROLE, "ingressdnsrecords");
    let mut mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_page("/readyz", |code, body| code == 200 && body.contains("ingressdnsrecords"));
    // It may be the name of an IngressDNSRecord, which another replica knows.
    mcdns.until_code(&GLOBAL.replace("nginx", "other"), "SERVFAIL");
    // A restart makes nobody wiser.
    mcdns.stop();
    mcdns.revive();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_code(&GLOBAL.replace("nginx", "other"), "SERVFAIL");
    allow();
    mcdns.until_page("/readyz", |code, body| code == 200 && !body.contains("ingressdnsrecords"));
    mcdns.until_code(&GLOBAL.replace("nginx", "other"), "NXDOMAIN");
}

#[test]
fn without_access_to_shared_holds_a_replica_still_serves_and_holds() {
    let world = galactic();
    for number in 0..12 {
        let record = service_record(&format!("test/many-{number}"), "galactic", &json!({}));
        world.host().create(kinds::SERVICE_RECORD, &record);
    }
    let allow = forbid(&world, ROLE, "configmaps");
    let mut mcdns = Mcdns::start(&world);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    world.host().delete(kinds::DOMAIN, &format!("{SYSTEM}/galactic"));
    mcdns.until_page("/readyz", |code, body| code == 200 && body.contains("holds are not shared"));
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    allow();
    mcdns.until_page("/readyz", |_, body| body.contains("mcdns release") && !body.contains("holds are not shared"));
}

#[test]
fn a_kind_that_the_host_does_not_have_hurts_nothing_and_is_used_when_it_comes() {
    let world = galactic();
    for plural in ["ingressdnsrecords.multiclusterdns.kubefed.io", "federatedservices.types.kubefed.io"] {
        world.host().delete(kinds::DEFINITION, plural);
    }
    let gone = |kind| {
        wait_for("the kind is gone", || match world.host().list(kind) {
            Err(refused) if refused.code == 404 => Ok(()),
            other => Err(format!("{other:?}")),
        });
    };
    gone(kinds::INGRESS_RECORD);
    gone(kinds::FEDERATED_SERVICE);
    let mut mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_page("/readyz", |code, body| code == 200 && body.contains("the host cluster has no IngressDNSRecord"));
    world.until_warning("mcdns", &["IngressDNSRecord", "install the CRDs"]);
    world.chart().install(world.host());
    world.host().create(kinds::INGRESS_RECORD, &e2e::objects::ingress_record("test/web", &["web.example.com"], 300));
    world.api(1).ingress("test/web", "web.example.com", &["192.0.2.60"]);
    mcdns.until_data("web.example.com", &["192.0.2.60"]);
}

#[test]
fn an_object_of_the_wrong_shape_is_left_out_alone_and_told_so() {
    let world = galactic();
    check_nothing(&world, "servicednsrecords");
    check_nothing(&world, "domains");
    let mut bad_zone = domain("bad-zone", "example.org");
    bad_zone["domain"] = json!(5);
    wait_for("a Domain that was refused before", || world.host().try_create(kinds::DOMAIN, &bad_zone));
    let bad = |name: &str, spec: serde_json::Value| {
        let record = json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
            "metadata": {"name": name, "namespace": "test"}, "spec": spec});
        // The server takes a moment to take the new schema in.
        wait_for("a record that was refused before", || {
            world.host().try_create(kinds::SERVICE_RECORD, &record).map_err(|refused| refused.to_string())
        });
    };
    bad("bad-shape", json!({"domainRef": 5}));
    bad("bad-ttl", json!({"domainRef": "galactic", "recordTTL": -5}));
    bad("bad-domain", json!({"domainRef": "nowhere"}));
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    world.until_condition(kinds::SERVICE_RECORD, "test/bad-ttl", "Accepted", "False", "TtlOutOfRange");
    world.until_condition(kinds::SERVICE_RECORD, "test/bad-domain", "Accepted", "False", "DomainMissing");
    world.until_condition(kinds::SERVICE_RECORD, "test/bad-shape", "Accepted", "False", "WrongObject");
    world.until_condition(kinds::DOMAIN, &format!("{SYSTEM}/bad-zone"), "Ready", "False", "WrongObject");
    e2e::until_equal("errors are counted", &true, || mcdns.metric("mcdns_findings", "severity=\"error\"") > Some(0.0));
    for name in ["bad-shape", "bad-ttl", "bad-domain", "bad-zone"] {
        world.until_warning(name, &[]);
    }
    world.host().apply(kinds::SERVICE_RECORD, &service_record("test/bad-shape", "galactic", &json!({})));
    world.until_condition(kinds::SERVICE_RECORD, "test/bad-shape", "Ready", "False", "NoTargets");
}

#[test]
fn mcdns_without_a_right_to_anything_starts_and_says_what_it_lacks() {
    let world = World::with_members(0);
    world.host().apply(
        kinds::SERVICE_ACCOUNT,
        &json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "nobody", "namespace": SYSTEM}}),
    );
    let token = world.host().token(&format!("{SYSTEM}/nobody"), 3600);
    let mut mcdns = e2e::mcdns::Wanted::new(&world).kubeconfig(&world.kubeconfig("host", &token)).start();
    mcdns.until_page("/readyz", |code, _| code == 503);
    mcdns.until_log_has("domains");
}

#[test]
fn a_kind_that_everything_waits_for_is_named_in_an_event_and_nothing_is_taken_away() {
    let world = galactic();
    let mut first = Mcdns::start(&world);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    first.stop();
    let written = || world.host().read(kinds::DNS_ENDPOINT, "test/service-nginx").expect("it stays");
    let before = written();
    for plural in ["servicednsrecords", "federatedservices"] {
        let allow = forbid(&world, kinds::CLUSTER_ROLE, plural);
        let mut mcdns = Mcdns::start(&world);
        world.until_warning("mcdns", &[plural]);
        allow();
        mcdns.until_data(GLOBAL, &[ONE, TWO]);
        mcdns.stop();
        assert_eq!(written(), before);
    }
}

#[test]
fn readiness_says_what_may_not_be_written() {
    let world = galactic();
    let denied = [(ROLE, "leases"), (kinds::CLUSTER_ROLE, "servicednsrecords/status")];
    let denied = denied.map(|(kind, resource)| (resource, forbid(&world, kind, resource)));
    let mut mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    for (resource, allow) in denied {
        mcdns.until_page("/readyz", |code, body| code == 200 && body.contains(resource));
        allow();
    }
    mcdns.until_page("/readyz", |_, body| !body.contains("written"));
}

/// Takes a resource out of the chart's role of this kind; the result puts it back.
fn forbid<'w>(world: &'w World, kind: Kind, resource: &str) -> impl FnOnce() + use<'w> {
    let quoted = format!("\"{resource}\"");
    let is_ours = |role: &serde_json::Value| role["metadata"]["labels"]["app.kubernetes.io/name"] == "mcdns";
    let mut roles = world.host().list(kind).expect("roles").into_iter().filter(is_ours);
    let role = roles.find(|role| role["rules"].to_string().contains(&quoted)).expect("a role that grants it");
    let name = role["metadata"]["name"].as_str().expect("a name");
    let name = if kind.namespaced { format!("{SYSTEM}/{name}") } else { name.to_owned() };
    let whole = json!({"rules": role["rules"]});
    let less = serde_json::from_str(&whole.to_string().replace(&quoted, "\"nothing\"")).expect("rules");
    world.host().patch(kind, &name, "", &less);
    move || {
        world.host().patch(kind, &name, "", &whole);
    }
}

/// Makes a kind as those of an older installation are, which take objects of any shape.
fn check_nothing(world: &World, plural: &str) {
    let name = format!("{plural}.multiclusterdns.kubefed.io");
    let mut definition = world.host().read(kinds::DEFINITION, &name).expect("a definition");
    let versions = definition["spec"]["versions"].as_array_mut().expect("versions");
    for version in versions.iter_mut() {
        version["schema"] =
            json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    }
    world.host().patch(kinds::DEFINITION, &name, "", &json!({"spec": {"versions": versions}}));
}
