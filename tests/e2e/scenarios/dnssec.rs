//! Online signing with two replicas: the Secret with their key, and validation by `delv` and Unbound.

use std::{fs, net::SocketAddr, path::PathBuf, thread};

use data_encoding::BASE64;
use e2e::{
    Mcdns, World,
    api::kinds,
    dnssec::{self, assert_delv_validates},
    mcdns::{Wanted, command_with_code},
    nsupdate,
    objects::{SYSTEM, domain, service_record},
    sites::Sites,
    unbound::Unbound,
    wait_for,
};
use rustix::process::Signal;
use serde_json::{Value, json};
use support::free_address;

use crate::{
    admin::{account, assert_contains, expect},
    common::{FIRST, GLOBAL, ONE, TWO},
    updates::{APEX, add, apply, host, install, revoke, store_kept, stored, update},
};

const SECRET: &str = "mcdns-dnssec-example.com";
const KEYS: &str = "keys.v1.json";
const LINKED: &str = "linked.v1.json";
const KEPT: &str = "kept.example.com TXT";
const ROLLOVER: &str = "/api/v1/dnssec/example.com/rollover";
const NEW_KEY: &str = "/api/v1/dnssec/example.com/new-key";
const ADOPT: &str = "/api/v1/dnssec/example.com/adopt";
/// Generated names, a dynamic record, a missing type and a missing name.
const QUESTIONS: [&str; 5] = [GLOBAL, FIRST, KEPT, "kept.example.com AAAA", "missing.example.com"];

#[test]
fn replicas_share_one_key_restore_its_secret_and_sign_after_a_cold_start_without_the_host() {
    let mut world = host();
    let mut replicas = start_together([replica(&world), replica(&world)]);
    let (ds, created) = (ds(&replicas[0]), secret(&world));
    assert_signed(&replicas, &ds);

    world.host().delete(kinds::SECRET, &format!("{SYSTEM}/{SECRET}"));
    let restored =
        wait_for("the Secret is restored", || world.host().read(kinds::SECRET, &format!("{SYSTEM}/{SECRET}")));
    assert_eq!(restored["data"], created["data"]);

    for replica in &mut replicas {
        replica.until_persisted();
        // A replica answers an update only after it has copied the records to its state directory.
        apply(replica, &add("kept", "kept"));
        replica.kill();
    }
    world.host_server().kill();
    for replica in &mut replicas {
        replica.revive();
        replica.until_ready();
    }
    assert_signed(&replicas, &ds);
}

#[test]
fn a_new_pod_creates_no_key_for_a_zone_whose_secret_is_lost() {
    let world = host();
    let reader = world.kubeconfig("host", &world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600));
    let mut replicas = start_together([replica(&world), replica(&world).kubeconfig(&reader).argument("--host-only")]);
    let (old, created, path) = (ds(&replicas[0]), secret(&world), format!("{SYSTEM}/{SECRET}"));
    let copies = |replicas: &[Mcdns; 2]| {
        replicas.each_ref().map(|one| fs::read(one.folder().join("state/dnssec-example.com")).expect("a copy"))
    };
    let before = copies(&replicas);
    let until_problem = |replica: &mut Mcdns, problem: &str| {
        replica.until_page("/api/v1/dnssec", |_, body| body.contains(problem));
        assert_eq!(command_with_code(&["dnssec", "status", "--admin", &replica.admin.to_string()]).0, Some(1));
    };

    replicas[0].stop();
    world.host().delete(kinds::SECRET, &path);
    let guarded = json!({"admin": {"trustLoopback": false, "authenticate": "actions"}});
    let mut new = replica(&world).settings(&guarded).start();
    until_problem(&mut new, "although the zone had keys");
    until_problem(&mut replicas[1], "although the zone had keys");
    assert!(world.host().read(kinds::SECRET, &path).is_err());
    assert_contains(&new.until_page("/readyz", |code, _| code == 503), &["DNSSEC keys"]);
    assert_signed(&replicas[1..], &old);

    // A Secret with an unrelated key replaces nothing.
    let mut other = Parent::start(world.folder("parent")).mcdns;
    other.stop();
    let unrelated = fs::read_to_string(other.folder().join("state/dnssec-com")).expect("keys");
    let unrelated = BASE64.encode(unrelated.replace("\"com", "\"example.com").as_bytes());
    world.host().create(
        kinds::SECRET,
        &json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": SYSTEM, "name": SECRET},
            "data": {KEYS: unrelated}}),
    );
    replicas[0].revive();
    for replica in replicas.iter_mut().chain([&mut new]) {
        until_problem(replica, "no rollover leads there");
    }
    assert_eq!((copies(&replicas), status(&new)["keys"].take()), (before, json!([])));

    // A writing replica with the key restores it.
    world.host().delete(kinds::SECRET, &path);
    new.until_ready();
    assert_eq!((ds(&new), &secret(&world)["data"]), (old.clone(), &created["data"]));

    // If none has it, only the command creates a key, and all servers follow.
    new.stop();
    replicas[0].stop();
    fs::remove_dir_all(new.folder().join("state")).expect("a state directory");
    world.host().delete(kinds::SECRET, &path);
    new.revive();
    until_problem(&mut new, "although the zone had keys");
    let other = account(&world, "other-key", "role", "update", "secrets/c1-token");
    for route in [NEW_KEY, ADOPT] {
        expect(401, &new, "POST", route, None);
        expect(403, &new, "POST", route, Some(&other));
        expect(409, &replicas[1], "POST", route, None);
    }
    let owner = account(&world, "key-owner", "role", "update", &format!("secrets/{SECRET}"));
    expect(200, &new, "POST", NEW_KEY, Some(&owner));
    expect(409, &new, "POST", NEW_KEY, Some(&owner));
    let replaced = ds(&new);
    assert_ne!(replaced, old);
    replicas[0].revive();
    for replica in &mut replicas {
        replica.until_page("/api/v1/dnssec", |_, body| body.contains(&replaced) && body.contains("\"problem\":null"));
        replica.until_data(KEPT, &["kept"]);
        // The status has a key a moment before the runtime does.
        e2e::until_equal("the new key signs", &Some(vec![tag(&replaced)]), || {
            dnssec::ask(replica.server, KEPT).ok().map(|response| response.signers)
        });
    }
    assert_signed(&replicas, &replaced);
}

#[test]
fn a_host_only_replica_refuses_updates_but_serves_and_signs_the_records() {
    let world = host();
    let reader = world.kubeconfig("host", &world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600));
    let replicas = start_together([replica(&world), replica(&world).kubeconfig(&reader).argument("--host-only")]);
    let before = stored(&world);
    assert_eq!(update(&replicas[1], &add("refused", "refused")), "REFUSED");
    assert_eq!(stored(&world), before);
    assert_signed(&replicas, &ds(&replicas[0]));
}

#[test]
fn a_damaged_or_forbidden_secret_leads_to_neither_a_new_key_nor_unsigned_answers() {
    let world = host();
    let mut replicas = start_together([replica(&world), replica(&world)]);
    let (ds, intact) = (ds(&replicas[0]), secret(&world)["data"][KEYS].clone());
    let write = |keys: &Value| {
        world.host().patch(kinds::SECRET, &format!("{SYSTEM}/{SECRET}"), "", &json!({"data": {KEYS: keys}}))
    };
    let text = BASE64.decode(intact.as_str().expect("Base64").as_bytes()).expect("Base64");
    let mut invalid: Value = serde_json::from_slice(&text).expect("JSON");
    invalid["key"]["privateKey"] = json!("AAAA");

    let mut written = write(&json!(BASE64.encode(&text[..text.len() / 2])));
    let mut new = replica(&world).start();
    let mut check = |new: &mut Mcdns, written: &Value, problem: &str| {
        for replica in replicas.iter_mut().chain([&mut *new]) {
            replica.until_page("/api/v1/dnssec", |_, body| body.contains(problem));
        }
        assert_signed(&replicas, &ds);
        assert!(replicas.iter().all(|replica| replica.page("/readyz").is_ok_and(|(code, _)| code == 200)));
        new.until_data(KEPT, &["kept"]);
        assert_contains(&new.until_page("/readyz", |code, _| code == 503), &["DNSSEC keys"]);
        for question in [KEPT, "missing.example.com", "example.com DNSKEY"] {
            assert_eq!(dnssec::ask(new.server, question).expect("a response").answer.code, "SERVFAIL", "{question}");
        }
        assert_eq!(secret(&world), *written);
    };
    check(&mut new, &written, "not a key file");
    for (keys, problem) in
        [(json!(BASE64.encode(invalid.to_string().as_bytes())), "privateKey"), (Value::Null, "has no")]
    {
        written = write(&keys);
        check(&mut new, &written, problem);
    }
    // The replicas may still create and update the Secret.
    revoke(&world, "list", "secrets", SECRET);
    check(&mut new, &written, "forbidden");
    check(&mut new, &write(&intact), "forbidden");

    install(&world);
    new.until_ready();
    assert_signed(&[new], &ds);
}

#[test]
fn delv_and_unbound_validate_both_replicas_through_a_backend_change_and_a_rollover() {
    let world = World::joined(1);
    install(&world);
    world.host().namespace("test");
    world.host().create(kinds::DOMAIN, &domain("galactic", APEX));
    world.host().create(kinds::SERVICE_RECORD, &service_record("test/nginx", "galactic", &json!({})));
    world.api(1).serve("test/nginx", &[ONE]);
    let mut parent = Parent::start(world.folder("parent"));
    let guarded = json!({"admin": {"trustLoopback": false, "authenticate": "actions"}});
    let replicas = start_together([(); 2].map(|()| with_parent(&world, parent.mcdns.server).settings(&guarded)));
    let servers = replicas.each_ref().map(|replica| replica.server);
    for replica in &replicas {
        replica.until_data(GLOBAL, &[ONE]);
    }
    let old = ds(&replicas[0]);
    parent.publish(&old);
    let unbound = Unbound::validating(&ds(&parent.mcdns), &[("com", &[parent.mcdns.server]), (APEX, &servers)]);
    // Validates all answers against the parent's DS, again and again, until the condition holds.
    let validate_until = |ds: &str, what: &str, is_done: &dyn Fn() -> bool| {
        wait_for(what, || {
            let is_done = is_done();
            for server in servers {
                assert_delv_validates(server, ds, &QUESTIONS);
            }
            for question in QUESTIONS {
                let response = wait_for("Unbound responds", || dnssec::ask(unbound.address, question));
                assert!(response.is_authentic, "{question}: {response:?}");
            }
            if is_done { Ok(()) } else { Err(format!("{:#}", json!(replicas.each_ref().map(status)))) }
        });
    };
    let everywhere = |is_expected: &dyn Fn(dnssec::Response) -> bool| {
        servers.iter().chain([&unbound.address]).all(|server| dnssec::ask(*server, GLOBAL).is_ok_and(is_expected))
    };
    let is_in = |phase: Value| replicas.iter().all(|replica| status(replica)["rollover"]["phase"] == phase);

    validate_until(&old, "the first address is served", &|| everywhere(&|response| response.answer.data == [ONE]));
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[TWO]);
    validate_until(&old, "the second address is served", &|| everywhere(&|response| response.answer.data == [TWO]));

    let reader = account(&world, "key-reader", "role", "get,list,create,patch", "secrets");
    let other = account(&world, "other-key", "role", "update", "secrets/c1-token");
    let roller = account(&world, "key-roller", "role", "update", &format!("secrets/{SECRET}"));
    let follower = replicas.iter().find(|replica| replica.metric("mcdns_leader", "") == Some(0.0)).expect("a follower");
    let before = secret(&world);
    expect(401, follower, "POST", ROLLOVER, None);
    for token in [&reader, &other] {
        assert_contains(&expect(403, follower, "POST", ROLLOVER, Some(token)), &["update secrets"]);
    }
    assert_eq!(secret(&world), before);
    expect(200, follower, "POST", ROLLOVER, Some(&roller));

    validate_until(&old, "the rollover waits for the parent", &|| is_in(json!("AwaitingDs")));
    let new = ds(follower);
    assert_ne!(new, old);
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[ONE]);
    validate_until(&old, "both keys sign the changed answer", &|| {
        everywhere(&|response| response.answer.data == [ONE] && response.signers.len() == 2)
    });
    assert!(is_in(json!("AwaitingDs")), "the parent still has the old DS");

    parent.publish(&new);
    validate_until(&new, "only the new key signs", &|| {
        is_in(Value::Null) && everywhere(&|response| response.signers == [tag(&new)])
    });
    assert_signed(&replicas, &new);
}

#[test]
fn linked_sites_share_keys_and_records_and_a_survivor_continues() {
    const CHALLENGE: &str = "challenge.example.com TXT";
    const HOST: &str = "host.example.com";
    let address = |address: &str| format!("update delete {HOST} A\nupdate add {HOST} 60 A {address}");
    let folder = tempfile::tempdir().expect("a directory");
    let mut parent = Parent::start(folder.path().to_owned());
    let settings = signed_zone(parent.mcdns.server);
    let mut sites = Sites::install(&["ohio", "tokyo"], &[], &json!({"settings": settings}));
    let assert_all_signed = |sites: &Sites, ds: &str| {
        for site in sites.servers() {
            assert_signed(std::slice::from_ref(&site.mcdns), ds);
        }
    };
    sites["ohio"].mcdns.until_ready();
    let old = ds(&sites["ohio"].mcdns);
    parent.publish(&old);
    apply(&sites["ohio"].mcdns, &add("challenge", "deleted"));
    let records = format!("{SYSTEM}/mcdns-records-example.com");
    let unlinked = sites["ohio"].api().read(kinds::CONFIG_MAP, &records).expect("a ConfigMap");
    assert!(unlinked["metadata"]["annotations"]["mcdns.io/updated"].is_string());
    apply(&sites["ohio"].mcdns, &format!("update delete {CHALLENGE}"));
    apply(&sites["ohio"].mcdns, &format!("{}\n{}", add("kept", "kept"), address(ONE)));
    sites["tokyo"].mcdns.until_page("/api/v1/dnssec", |_, body| body.contains("site.join"));

    sites.link();
    assert_all_signed(&sites, &old);
    for site in sites.servers() {
        apply(&site.mcdns, &add("challenge", &site.name));
    }
    for site in sites.servers() {
        site.mcdns.until_data(CHALLENGE, &["ohio", "tokyo"]);
    }
    assert_eq!(update(&sites["tokyo"].mcdns, &address(TWO)), "REFUSED");
    assert_contains(&expect(409, &sites["tokyo"].mcdns, "POST", ROLLOVER, None), &["site ohio"]);

    let path = format!("{SYSTEM}/{SECRET}");
    let data = |sites: &Sites| sites["ohio"].api().read(kinds::SECRET, &path).expect("a Secret")["data"].take();
    let copy = sites["ohio"].mcdns.folder().join("state/dnssec-example.com");
    let (old_data, old_copy) = (data(&sites), fs::read(&copy).expect("a copy"));
    let backup = [
        (kinds::SECRET, path.clone()),
        (kinds::SECRET, "mcdns-site-tokyo/mcdns-keys".to_owned()),
        (kinds::CONFIG_MAP, format!("{SYSTEM}/mcdns-zones")),
    ]
    .map(|(kind, name)| (kind, wait_for(&name, || sites["ohio"].api().read(kind, &name)), name));

    // A further key changes nothing that an older release reads.
    let other = fs::read(parent.mcdns.folder().join("state/dnssec-com")).expect("keys");
    let other: Value = serde_json::from_slice(&other).expect("JSON");
    let linked = BASE64.encode(json!({"additional": [other["key"]]}).to_string().as_bytes());
    sites["tokyo"].api().patch(kinds::SECRET, &path, "", &json!({"data": {LINKED: linked}}));
    sites["ohio"].mcdns.until_page("/api/v1/findings", |_, body| body.contains("keys-united"));
    assert!(data(&sites)[KEYS] == old_data[KEYS] && data(&sites)[LINKED].is_string());
    assert_eq!(fs::read(&copy).expect("a copy"), old_copy);

    // Records from before the link give way to those of the other site.
    let stored = |site: &str| sites[site].api().read(kinds::CONFIG_MAP, &records).expect("a ConfigMap")["data"].take();
    let has_both =
        |site| stored(site)["records.v1.zone"].as_str().is_some_and(|text| text.matches("challenge").count() == 2);
    e2e::until_equal("both sites store both challenges", &true, || has_both("ohio") && has_both("tokyo"));
    let current = stored("tokyo")["records.v1.zone"].take();
    let edited = unlinked["data"]["records.v1.zone"].as_str().expect("text").to_owned() + "manual 60 IN TXT kept\n";
    let restored = json!({"data": {"records.v1.zone": edited, "versions.v1": null}});
    sites["ohio"].api().patch(kinds::CONFIG_MAP, &records, "", &restored);
    e2e::until_equal("ohio catches up", &current, || stored("ohio")["records.v1.zone"].take());
    assert!(stored("ohio")["set-aside.v1.zone"].as_str().is_some_and(|text| text.contains("manual")));
    sites["ohio"].mcdns.until_page("/api/v1/findings", |_, body| body.contains("records-set-aside"));
    sites["ohio"].api().patch(kinds::CONFIG_MAP, &records, "", &json!({"data": {"set-aside.v1.zone": null}}));
    sites["ohio"].mcdns.until_page("/api/v1/findings", |_, body| !body.contains("records-set-aside"));

    sites["ohio"].kill();
    sites["tokyo"].replace_pod();
    sites["tokyo"].mcdns.until_ready();
    apply(&sites["tokyo"].mcdns, &format!("update delete {CHALLENGE} ohio"));
    sites.run("coordinator tokyo --context tokyo");
    e2e::until_equal("tokyo coordinates", &"NOERROR".to_owned(), || update(&sites["tokyo"].mcdns, &address(TWO)));
    assert_contains(&expect(200, &sites["tokyo"].mcdns, "POST", ROLLOVER, None), &["reach site ohio"]);

    sites["ohio"].revive();
    sites["ohio"].mcdns.until_page("/api/v1/dnssec", |_, body| body.contains("AwaitingDs"));
    let new = ds(&sites["ohio"].mcdns);
    assert_ne!(new, old);
    parent.publish(&new);
    for name in ["ohio", "tokyo"] {
        let mcdns = &mut sites[name].mcdns;
        mcdns.until_page("/api/v1/dnssec", |_, body| body.contains("\"summary\":\"signed\",\"problem\":null"));
        mcdns.until_data(CHALLENGE, &["tokyo"]);
        mcdns.until_data(HOST, &[TWO]);
    }
    assert_all_signed(&sites, &new);
    assert!(data(&sites)[LINKED].is_null());

    // A restored site has the new key when it is ready, although no other site runs.
    sites["ohio"].mcdns.stop();
    sites["tokyo"].mcdns.stop();
    for (kind, object, name) in backup {
        sites["ohio"].api().patch(kind, &name, "", &json!({"data": object["data"]}));
    }
    fs::write(&copy, old_copy).expect("a writable file");
    sites["ohio"].mcdns.revive();
    sites["ohio"].mcdns.until_ready();
    assert_eq!(ds(&sites["ohio"].mcdns), new);
    sites["tokyo"].mcdns.revive();
    sites["tokyo"].mcdns.until_ready();

    sites.run("unlink ohio --context tokyo");
    sites["tokyo"].replace_pod();
    sites["tokyo"].mcdns.until_ready();
    sites["tokyo"].mcdns.until_data(KEPT, &["kept"]);
    assert_eq!(ds(&sites["tokyo"].mcdns), new);
}

/// The zone `com`, signed online, with a delegation of [`APEX`].
struct Parent {
    mcdns: Mcdns,
    file: PathBuf,
    serial: u32,
}

impl Parent {
    fn start(folder: PathBuf) -> Self {
        let file = folder.join("com.zone");
        fs::write(&file, Self::zone(1, "")).expect("a file that can be written");
        let signed = json!({"serve": {"zones": [{"apex": "com",
            "dnssec": {"enabled": true, "parentServers": [free_address().to_string()]}}]}});
        let mut mcdns = Wanted::master_file(folder, &file).settings(&signed).start();
        mcdns.until_ready();
        Self { mcdns, file, serial: 1 }
    }

    /// Replaces the DS of the delegation.
    fn publish(&mut self, ds: &str) {
        self.serial += 1;
        let next = self.file.with_extension("next");
        fs::write(&next, Self::zone(self.serial, ds)).expect("a file that can be written");
        fs::rename(next, &self.file).expect("a file that can be replaced");
        self.mcdns.signal(Signal::HUP);
        wait_for("the parent serves the DS", || match self.mcdns.ask("example.com DS")? {
            answer if answer.data.iter().any(|data| data.starts_with(&format!("{} ", tag(ds)))) => Ok(()),
            answer => Err(answer.to_string()),
        });
    }

    /// The name servers have no addresses: Unbound finds all servers through its stub zones.
    fn zone(serial: u32, ds: &str) -> String {
        format!(
            "$ORIGIN com.\n$TTL 2\n@ SOA ns.invalid. hostmaster {serial} 3600 600 604800 2\n@ NS ns.invalid.\n\
             example NS ns.invalid.\n{ds}\n"
        )
    }
}

/// A replica of a signed zone with updates, for tests without a rollover.
fn replica(world: &World) -> Wanted {
    with_parent(world, free_address())
}

fn with_parent(world: &World, parent: SocketAddr) -> Wanted {
    Wanted::new(world).settings(&signed_zone(parent))
}

fn signed_zone(parent: SocketAddr) -> Value {
    let mut settings = nsupdate::settings(APEX);
    settings["serve"]["zones"][0]["dnssec"] =
        json!({"enabled": true, "maxTtl": "2s", "parentServers": [parent.to_string()]});
    settings
}

/// Starts both at once, so that they race to create the key. Then adds the record [`KEPT`] through the first.
fn start_together(replicas: [Wanted; 2]) -> [Mcdns; 2] {
    let mut replicas = thread::scope(|scope| {
        replicas.map(|replica| scope.spawn(|| replica.start())).map(|thread| thread.join().expect("a replica"))
    });
    // A replica must never be ready with a key that lost the race.
    let [first, second] = replicas.each_mut().map(|replica| {
        replica.until_ready();
        ds(replica)
    });
    assert_eq!(first, second);
    store_kept(&replicas);
    replicas
}

/// Asserts that each replica serves [`KEPT`], and signs it with the key of `ds` and no other.
#[track_caller]
fn assert_signed(replicas: &[Mcdns], ds: &str) {
    for replica in replicas {
        let response = dnssec::ask(replica.server, KEPT).expect("a response");
        assert_eq!((response.answer.data, response.signers), (vec!["kept".to_owned()], vec![tag(ds)]));
        assert_delv_validates(replica.server, ds, &[KEPT]);
    }
}

/// The DNSSEC status of the only signed zone.
fn status(mcdns: &Mcdns) -> Value {
    serde_json::from_str::<Value>(&expect(200, mcdns, "GET", "/api/v1/dnssec", None)).expect("JSON")[0].take()
}

/// The DS record that the parent should have.
fn ds(mcdns: &Mcdns) -> String {
    status(mcdns)["ds"].as_str().expect("a DS").to_owned()
}

fn tag(ds: &str) -> u16 {
    ds.split_whitespace().nth(3).and_then(|tag| tag.parse().ok()).expect("a key tag")
}

fn secret(world: &World) -> Value {
    world.host().read(kinds::SECRET, &format!("{SYSTEM}/{SECRET}")).expect("the Secret")
}
