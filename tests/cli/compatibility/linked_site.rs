//! Checks that the state directory and the Kubernetes objects of a saved linked site open whole.

use std::{fs, time::Duration};

use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault, Resource};
use tokio::{net::TcpListener, runtime::Runtime};

use super::saved::SavedRelease;
use crate::program::Program;

const SYSTEM: &str = "kube-federation-system";

/// Starts from the state directory while the host is unreadable.
pub(super) fn assert_state_suffices(release: &str, serial: u32) {
    let (fixture, host, _runtime) = site(release);
    host.fail("/", Fault::Status(401));
    fixture.assert_opens_whole();
    assert_eq!(fixture.start().serial("example.com"), serial);
}

/// Starts from the objects of the host, without a state directory.
pub(super) fn assert_objects_suffice(release: &str) {
    assert_objects_suffice_and(release, |_, _| {});
}

/// Like [`assert_objects_suffice`], and then runs further checks on the replica and its host.
pub(super) fn assert_objects_suffice_and(release: &str, check: fn(&Program, &ApiServer)) {
    let (fixture, host, _runtime) = site(release);
    fs::remove_dir_all(fixture.directory.join("state")).expect("a directory");
    let objects = restore_objects(&fixture, &host);
    let stamp = |name: &str| {
        host.object("trafficpolicies", "shop", name).expect(name)["metadata"]["annotations"]["mcdns.io/version"].clone()
    };
    let policies = objects.iter().filter(|object| object["kind"] == "TrafficPolicy");
    let names = policies.map(|policy| policy["metadata"]["name"].as_str().expect("a name"));
    let stamps = || names.clone().map(|name| (name, stamp(name))).collect::<Vec<_>>();
    let (saved_stamps, saved_sequence) = (stamps(), report_sequence(&host));

    let program = fixture.start();
    until(&program, "the replica is ready", || program.page("/readyz").0 == 200);
    fixture.assert_answers(&program);
    host.put(json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
        "metadata": {"name": "unused", "namespace": "shop"},
        "spec": {"targetRefs": [{"kind": "Service", "name": "unused"}]}}));
    until(&program, "it takes the leader lease and stamps the new policy", || stamp("unused").is_string());
    until(&program, "it continues the report", || report_sequence(&host) > saved_sequence);
    fixture.assert_answers(&program);
    assert_eq!(stamps(), saved_stamps);
    check(&program, &host);
}

pub(super) fn report_sequence(host: &ApiServer) -> Option<u64> {
    host.object("sitereports", SYSTEM, "mcdns").expect("an index")["spec"]["sequence"].as_u64()
}

/// Puts the saved objects into the host, and returns them.
pub(super) fn restore_objects(fixture: &SavedRelease, host: &ApiServer) -> Vec<Value> {
    host.add_resource(Resource { api_version: "v1", kind: "ConfigMap", plural: "configmaps" });
    let objects: Vec<Value> = serde_json::from_str(&fixture.read("host.json")).expect("a JSON array");
    for mut object in objects.iter().cloned() {
        // The replica would otherwise wait 15 s for the leader lease to expire.
        if let Some(seconds) = object.pointer_mut("/spec/leaseDurationSeconds") {
            *seconds = json!(1);
        }
        host.put(object);
    }
    // The host is also a member. It is unreadable as such, so its names must come from the report too.
    for path in ["/readyz", "/v1/services", "/endpoint", "/nodes", "/networking.", "/route.", "/traefik."] {
        host.fail(path, Fault::Status(401));
    }
    objects
}

/// The fixture with a kubeconfig for an empty host, which answers until the runtime is dropped.
pub(super) fn site(release: &str) -> (SavedRelease, ApiServer, Runtime) {
    let (fixture, host, runtime) = (SavedRelease::new(release), ApiServer::host(), Runtime::new().expect("a runtime"));
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let kubeconfig = json!({"current-context": "ohio", "clusters": [{"name": "ohio", "cluster": {"server": url}}],
        "contexts": [{"name": "ohio", "context": {"cluster": "ohio"}}]});
    fs::write(fixture.directory.join("kubeconfig"), kubeconfig.to_string()).expect("a writable file");
    runtime.spawn(mcdns_sources::listener::serve(listener, host.router()));
    (fixture, host, runtime)
}

/// Waits longer than other tests, because the replica itself waits 12 s for the silent sites and 15 s for its member.
/// With a manual failback, it waits 30 s for the sites.
#[track_caller]
pub(super) fn until(program: &Program, what: &str, holds: impl Fn() -> bool) {
    support::process::wait_within(Duration::from_mins(2), what, || if holds() { Ok(()) } else { Err(program.log()) });
}
