//! Revocation and expiry of the tokens that `mcdns join` stores.

use std::{thread, time::Duration};

use data_encoding::BASE64;
use e2e::{
    Api, Mcdns, World,
    api::{Refused, kinds},
    mcdns::command,
    objects::SYSTEM,
    server::ADMINISTRATOR,
    until_equal, wait_for,
};
use http::Method;
use serde_json::json;

const EXPIRY: &str = "mcdns_member_token_expiry_timestamp_seconds";
const LIFETIME: &str = "mcdns_member_token_lifetime_seconds";

#[test]
fn revoking_invalidates_old_tokens_and_those_obtained_with_them() {
    let world = World::with_members(1);
    let old = join(&world, &[]);
    let mcdns = Mcdns::start(&world);
    let year = 365.0 * 86_400.0;
    until_equal("the token's lifetime", &Some(year), || mcdns.metric(LIFETIME, "cluster=\"edge\""));
    let expiry = mcdns.metric(EXPIRY, "cluster=\"edge\"").expect("an expiry");
    let left = expiry - jiff::Timestamp::now().as_duration().as_secs_f64();
    assert!(left > year / 2.0 && left <= year, "{left}");

    // The server remembers an authentication for some seconds, so the old token is in use throughout.
    let mut earlier = vec![old.clone(), renew(&world, &old).expect("a token can be renewed")];
    let new = thread::scope(|scope| {
        let joining = scope.spawn(|| join(&world, &["--revoke-tokens"]));
        while !joining.is_finished() {
            earlier.extend(renew(&world, &old));
            thread::sleep(Duration::from_millis(100));
        }
        joining.join().expect("the member joins")
    });
    for token in &earlier {
        until_rejected(&world, token);
    }
    renew(&world, &new).expect("the new token can be renewed");
    mcdns.until_log_has("the client of a member was recreated");
    world.until_cluster("edge", "Ready", "True", "ClusterReady");
}

#[test]
fn a_non_expiring_token_is_kept_until_it_is_revoked_or_replaced() {
    let mut world = World::with_members(1);
    let (is_joined, error) = try_join(&world, &["--non-expiring-token", "--timeout=1s"]);
    assert!(!is_joined && error.contains("token controller"), "{error}");
    assert!(world.host().list(kinds::CLUSTER).expect("clusters").is_empty());

    let kubeconfig = world.kubeconfig("c1", ADMINISTRATOR);
    let _controller = world.member(1).start_token_controller(&kubeconfig);
    let first = join(&world, &["--non-expiring-token"]);
    let mcdns = Mcdns::start(&world);
    world.until_cluster("edge", "Ready", "True", "ClusterReady");
    assert_eq!(mcdns.metric(EXPIRY, ""), None);
    assert_eq!(join(&world, &[]), first);

    let second = join(&world, &["--revoke-tokens"]);
    until_rejected(&world, &first);
    assert_eq!(join(&world, &[]), second);

    join(&world, &["--non-expiring-token=false"]);
    until_rejected(&world, &second);
    wait_for("the new token expires", || mcdns.metric(EXPIRY, "").ok_or("no metric"));
}

/// Joins the member as `edge`, and returns its token in the host.
#[track_caller]
fn join(world: &World, flags: &[&str]) -> String {
    let (is_joined, error) = try_join(world, &[flags, &["--timeout=3m"]].concat());
    assert!(is_joined, "{error}");
    let secret = world.host().read(kinds::SECRET, &format!("{SYSTEM}/edge-mcdns")).expect("a Secret");
    let token = BASE64.decode(secret["data"]["token"].as_str().expect("a token").as_bytes());
    String::from_utf8(token.expect("base64")).expect("text")
}

fn try_join(world: &World, flags: &[&str]) -> (bool, String) {
    let kubeconfig =
        world.kubeconfig_for(&[("host", &url(world, 0), ADMINISTRATOR), ("edge", &url(world, 1), ADMINISTRATOR)]);
    let (is_joined, _, error) =
        command(&[&["join", "edge", "--kubeconfig", &kubeconfig.to_string_lossy()], flags].concat());
    (is_joined, error)
}

/// Uses a token to request another.
fn renew(world: &World, token: &str) -> Result<String, Refused> {
    let path = format!("/api/v1/namespaces/{SYSTEM}/serviceaccounts/edge-host/token");
    let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest"});
    let answer = member(world, token).try_request(&Method::POST, &path, Some(&request))?;
    Ok(answer["status"]["token"].as_str().expect("a token").to_owned())
}

#[track_caller]
fn until_rejected(world: &World, token: &str) {
    let api = member(world, token);
    until_equal("the token is rejected", &Some(401), || api.list(kinds::NODE).err().map(|refused| refused.code));
}

fn member(world: &World, token: &str) -> Api {
    Api::new(&url(world, 1), world.authority().der(), token)
}

fn url(world: &World, number: usize) -> String {
    format!("https://127.0.0.1:{}", world.port(number).expect("a cluster"))
}
