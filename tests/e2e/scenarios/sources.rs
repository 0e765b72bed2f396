//! Kubernetes together with other inputs of the runtime.

use e2e::{
    api::kinds,
    dns,
    mcdns::{Wanted, command},
    programs,
};
use serde_json::json;

use crate::common::{ENDPOINTS, GLOBAL, ONE, TWO, galactic};

#[test]
fn a_directory_is_served_beside_the_host_and_neither_removes_the_other() {
    let mut world = galactic();
    let (directory, name) = (world.folder("federation"), "web.shop.files.svc.ap-northeast-1.example.org");
    let copy = "cp -r \"$0\"/. . && sed -i 's/galactic/files/; s/example.com/example.org/g' host/*.yaml";
    let demo = programs::repository().join("deploy/demo/two-regions");
    programs::output(std::process::Command::new("sh").args(["-c", copy]).arg(demo).current_dir(&directory));
    let sources = json!({"sources": {"directory": directory, "kubernetes": {"enabled": true}}});
    let mut mcdns = Wanted::new(&world).settings(&sources).start();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_data(name, &["198.51.100.31"]);
    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Ready", "True", "Published");
    assert_eq!(world.host().list(kinds::DNS_ENDPOINT).unwrap().len(), 1);
    // A Domain from a file has no annotation to wait for.
    mcdns.until_code("missing.example.org", "NXDOMAIN");
    assert!(dns::serial(&dns::transfer(mcdns.server, "example.org").unwrap()) > 1);

    mcdns.stop();
    world.host_server().kill();
    mcdns.revive();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);

    mcdns.stop();
    std::fs::remove_dir_all(&directory).unwrap();
    world.host_server().revive();
    world.api(1).balance(kinds::SERVICE, "test/nginx", &["192.0.2.9"]);
    mcdns.revive();
    mcdns.until_data(GLOBAL, &["192.0.2.9", TWO]);
    mcdns.until_data(name, &["198.51.100.31"]);
}

#[test]
fn a_cordon_at_the_admin_port_reaches_the_status_writer() {
    let world = galactic();
    let mcdns = Wanted::new(&world).start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    let (succeeded, _, errors) = command(&["cordon", "c2", "--admin", &mcdns.admin.to_string()]);
    assert!(succeeded, "{errors}");
    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Degraded", "True", "ClusterCordoned");
}
