//! A restore of the host, made as Velero makes it: one object at a time, without UID, creation time, owners and status.

use e2e::{
    Api, Asker, Mcdns, World,
    api::{Kind, kinds},
    dns,
    mcdns::{Wanted, command},
    objects::{SYSTEM, service_record},
    until_equal, wait_for,
};
use serde_json::{Value, json};

use crate::{
    common::{ENDPOINTS, GLOBAL, ONE, TWO, galactic},
    publishing::publishing,
};

const CONTESTED: &str = "www.example.com";
const OF_OLDER: &str = "192.0.2.51";
const OF_YOUNGER: &str = "192.0.2.50";

/// Saves objects as a backup does.
fn back_up(host: &Api, objects: &[(Kind, &str)]) -> Vec<(Kind, Value)> {
    let save = |&(kind, name): &(Kind, &str)| {
        let mut object = host.read(kind, name).expect("it exists");
        let metadata = object["metadata"].as_object_mut().expect("metadata");
        metadata.retain(|field, _| matches!(&**field, "name" | "namespace" | "labels" | "annotations"));
        object["metadata"]["labels"]["velero.io/restore-name"] = json!("nightly");
        object.as_object_mut().expect("an object").remove("status");
        (kind, object)
    };
    objects.iter().map(save).collect()
}

fn serial(mcdns: &Mcdns, with: &str) -> u32 {
    wait_for("the zone is transferred", || {
        let records = dns::transfer(mcdns.server, "example.com")?;
        let has = records.iter().any(|record| record.ends_with(with));
        if has { Ok(dns::serial(&records)) } else { Err(records.join("\n")) }
    })
}

/// Waits until the replica reports the restore, and returns the checksum that ends it.
fn until_restoring(mcdns: &mut Mcdns, effect: &str) -> String {
    let page = mcdns.until_page("/api/v1/holds", |_, page| page.contains(effect));
    let holds: Value = serde_json::from_str(&page).expect("JSON");
    let restore = holds.as_array().and_then(|holds| holds.last()).expect("a hold");
    restore["checksum"].as_str().expect("a checksum").to_owned()
}

/// The usual federation, in which the record that sorts last is the older of two that claim one name.
fn contested() -> World {
    let world = galactic();
    let record = |name| service_record(name, "galactic", &json!({"dnsPrefix": "www"}));
    let older = world.host().create(kinds::SERVICE_RECORD, &record("test/z-older"));
    wait_for("the next second", || {
        let younger = world.host().create(kinds::SERVICE_RECORD, &record("test/a-younger"));
        if younger["metadata"]["creationTimestamp"] != older["metadata"]["creationTimestamp"] {
            return Ok(());
        }
        world.host().delete(kinds::SERVICE_RECORD, "test/a-younger");
        Err("both have the same age".to_owned())
    });
    world.api(1).serve("test/z-older", &[OF_OLDER]);
    world.api(1).serve("test/a-younger", &[OF_YOUNGER]);
    world
}

#[test]
fn a_restore_changes_no_owner_lowers_no_serial_and_removes_no_answer() {
    let world = contested();
    let host = world.host();
    let [domain, holds] = ["galactic", "mcdns-holds"].map(|name| format!("{SYSTEM}/{name}"));
    let mut survivor = Wanted::new(&world).start();
    survivor.until_data(CONTESTED, &[OF_OLDER]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    serial(&survivor, OF_OLDER);
    wait_for("the ages are written", || host.read(kinds::CONFIG_MAP, &holds).map_err(|why| why.to_string()));
    let objects = [
        (kinds::CONFIG_MAP, &*holds),
        (kinds::DNS_ENDPOINT, "test/service-nginx"),
        (kinds::DOMAIN, &*domain),
        (kinds::SERVICE_RECORD, "test/a-younger"),
        (kinds::SERVICE_RECORD, "test/z-older"),
        (kinds::SERVICE_RECORD, "test/nginx"),
    ];
    let backup = back_up(host, &objects);
    let restore = |part: &[(Kind, Value)]| part.iter().for_each(|(kind, object)| drop(host.create(*kind, object)));
    // Secondaries get serials that the backup does not have.
    let mut latest = 0;
    for address in ["192.0.2.52", "192.0.2.53", OF_YOUNGER] {
        world.api(1).balance(kinds::SERVICE, "test/a-younger", &[address]);
        latest = serial(&survivor, address);
    }

    survivor.stop();
    for (kind, name) in objects {
        host.delete(kind, name);
    }
    // This one leads before anything is restored.
    let mut fresh = Wanted::new(&world).settings(&publishing()).start();
    until_equal("the new replica leads", &Some(1.0), || fresh.metric("mcdns_leader", ""));
    restore(&backup[..4]);
    let checksum = until_restoring(&mut fresh, "this replica writes no names");
    survivor.revive();
    assert_eq!(until_restoring(&mut survivor, "deletions in the host wait"), checksum);
    let asker = Asker::start(&[survivor.server], &[(CONTESTED, &[&[OF_OLDER]]), (GLOBAL, &[&[ONE, TWO]])]);
    fresh.until_data(CONTESTED, &[OF_YOUNGER]);
    let published = || fresh.metric("mcdns_publish_names", "publisher=\"tries\",zone=\"example.com\"");
    assert!(published().is_none_or(|names| names < 1.0), "a part of the zone was published");
    assert_eq!(world.endpoints("test/service-nginx"), ENDPOINTS);

    restore(&backup[4..]);
    fresh.until_data(GLOBAL, &[ONE, TWO]);
    fresh.until_data(CONTESTED, &[OF_OLDER]);
    let (succeeded, _, stderr) = command(&["release", &checksum, "--admin", &fresh.admin.to_string()]);
    assert!(succeeded, "{stderr}");
    until_equal("the zone is published", &true, || published().is_some_and(|names| names > 10.0));
    let uid = host.read(kinds::SERVICE_RECORD, "test/nginx").expect("it exists")["metadata"]["uid"].clone();
    until_equal("the DNSEndpoint is adopted", &uid, || {
        let endpoint = host.read(kinds::DNS_ENDPOINT, "test/service-nginx").expect("it exists");
        endpoint["metadata"]["ownerReferences"][0]["uid"].clone()
    });
    survivor.until_page("/api/v1/holds", |_, page| !page.contains("restore"));
    asker.finish(0);
    for mcdns in [&fresh, &survivor] {
        assert!(serial(mcdns, OF_OLDER) >= latest);
    }
}
