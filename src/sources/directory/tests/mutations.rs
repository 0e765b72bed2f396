//! Property test: the directory source drops no object silently. After a random mistake in a manifest, a finding must
//! name the file; after a harmless change of encoding, the object must be read as before.

use mcdns_model::{ObjectKey, Observation, Resource};
use proptest::{
    prelude::*,
    sample::Index,
    test_runner::{Config, TestRunner},
};
use serde_json::{Value, json};

use super::*;

/// A mutation of a correctly exported file.
#[derive(Debug, Clone)]
enum Change {
    None,
    /// Saved in another encoding or format, which must make no difference.
    Saved(Index),
    /// Saved under a path that is not read.
    Moved(Index),
    /// One key, at any depth, has a typo.
    Key(Index, Index),
    /// The API version, the kind, the name or the namespace has a typo.
    Identity(Index, Index),
    /// Cut off by a command that failed.
    Truncated(Index),
}

fn change() -> impl Strategy<Value = Change> {
    let index = any::<Index>;
    prop_oneof![
        1 => Just(Change::None),
        2 => index().prop_map(Change::Saved),
        2 => index().prop_map(Change::Moved),
        6 => (index(), index()).prop_map(|(key, typo)| Change::Key(key, typo)),
        2 => (index(), index()).prop_map(|(field, typo)| Change::Identity(field, typo)),
        1 => index().prop_map(Change::Truncated),
    ]
}

/// Returns one object of each kind, with the directory that it belongs in. Each has only fields that mcdns reads.
fn objects() -> Vec<(&'static str, Value)> {
    let (dns, core) = ("multiclusterdns.kubefed.io/v1alpha1", "core.kubefed.io/v1beta1");
    let balanced = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}, {"hostname": "lb.example"}]}});
    let endpoint = json!({
        "dnsName": "a.example", "recordType": "A", "targets": ["192.0.2.1"], "recordTTL": 5, "setIdentifier": "blue",
        "providerSpecific": [{"name": "aws/weight", "value": "1"}],
    });
    let selector = json!({"matchExpressions": [{"key": "a", "operator": "In", "values": ["b"]}]});
    let host = [
        (dns, "Domain", json!({"domain": "example.com", "nameServer": "ns.example", "allowedNamespaces": ["shop"]})),
        (dns, "ServiceDNSRecord", json!({"spec": {"domainRef": "a", "recordTTL": 5, "dnsPrefix": "www"}})),
        (dns, "IngressDNSRecord", json!({"spec": {"hosts": ["a.example"], "recordTTL": 5}})),
        ("externaldns.k8s.io/v1alpha1", "DNSEndpoint", json!({"spec": {"endpoints": [endpoint]}})),
        (
            core,
            "KubeFedCluster",
            json!({"status": {"zones": ["a"], "conditions": [{"type": "Ready", "status": "True"}]}}),
        ),
        (core, "FederatedServiceStatus", json!({"clusterStatus": [{"clusterName": "c1", "status": balanced}]})),
        (
            "types.kubefed.io/v1beta1",
            "FederatedService",
            json!({"spec": {"placement": {"clusters": [{"name": "c1"}], "clusterSelector": selector}}}),
        ),
    ];
    let member = [
        ("v1", "Service", json!({"status": balanced})),
        ("networking.k8s.io/v1", "Ingress", json!({"status": balanced})),
        ("v1", "Endpoints", json!({"subsets": [{"notReadyAddresses": [{"ip": "10.0.0.1"}]}]})),
        (
            "discovery.k8s.io/v1",
            "EndpointSlice",
            json!({"endpoints": [{"addresses": ["10.0.0.1"], "conditions": {"ready": false}}]}),
        ),
    ];
    let complete = |dir, (api_version, kind, mut object): (&str, &str, Value)| {
        let labels = json!({"kubefed.io/managed": "true", "kubernetes.io/service-name": "web"});
        object["metadata"] = json!({"name": "web", "namespace": "shop", "labels": labels});
        (object["apiVersion"], object["kind"]) = (api_version.into(), kind.into());
        (dir, object)
    };
    host.map(|one| complete("host", one)).into_iter().chain(member.map(|one| complete("members/c1", one))).collect()
}

/// Changes the case of a letter, or drops or doubles it.
fn typo(word: &str, choice: Index) -> String {
    let choice = choice.index(word.len() * 3);
    let (before, rest) = word.split_at(choice / 3);
    let (letter, after) = rest.split_at(1);
    let letter = match choice % 3 {
        0 if letter.to_ascii_uppercase() != letter => letter.to_ascii_uppercase(),
        1 => String::new(),
        _ => letter.repeat(2),
    };
    format!("{before}{letter}{after}")
}

/// The path and the content of a file after a change.
fn apply(change: &Change, dir: &str, stem: &str, object: &Value) -> (String, Vec<u8>) {
    let (mut path, mut text) = (format!("{dir}/{stem}.yaml"), object.to_string());
    match change {
        Change::None => {}
        Change::Saved(way) => {
            text = way
                .get(&[
                    format!("# comment\r\n---\r\n{text}\r\n---\r\n"),
                    format!("null\n---\n<<: &all {text}\nx-copy: *all\n"),
                    format!("kind: List\nitems:\n- {text}\n"),
                    format!("{text}\nnull\n"),
                ])
                .clone();
            return (path, format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect());
        }
        Change::Moved(to) => {
            let other_cluster = if dir == "host" { "members/c1" } else { "members" };
            let paths = [
                format!("{stem}.yaml"),
                format!("{path}.txt"),
                format!("{dir}/{stem}.yam"),
                format!("{dir}/{stem}"),
                format!("{other_cluster}/{stem}.yaml"),
                format!("Host/{stem}.yaml"),
                format!("clusters/c1/{stem}.yaml"),
            ];
            path.clone_from(to.get(&paths));
        }
        Change::Key(key, choice) => {
            let ends: Vec<usize> = text.match_indices("\":").map(|(at, _)| at).collect();
            let end = *key.get(&ends);
            let start = text[..end].rfind('"').expect("the start of a key") + 1;
            text.replace_range(start..end, &typo(&text[start..end], *choice));
        }
        Change::Identity(field, choice) => {
            let mut object = object.clone();
            let field = *field.get(&["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"]);
            let value = object.pointer_mut(field).expect("a field");
            let word = value.as_str().expect("a string");
            // Dropping or doubling a letter of a name gives another valid name, so make it invalid with upper case.
            *value = if field.starts_with("/metadata") { word.to_uppercase() } else { typo(word, *choice) }.into();
            text = object.to_string();
        }
        Change::Truncated(at) => text.truncate(at.index(text.len()).saturating_sub(20)),
    }
    (path, text.into_bytes())
}

/// Scans a directory with one file for each object, and returns the paths with the batch.
fn scan(tree: &Tree, changes: &[Change]) -> (Vec<String>, FileBatch) {
    let write = |(number, ((dir, object), change)): (usize, (&(&str, Value), _))| {
        let (path, octets) = apply(change, dir, &format!("file{number}"), object);
        tree.write(&path, "");
        fs::write(tree.path(&path), octets).expect("a file");
        tree.path(&path).display().to_string()
    };
    let paths = objects().iter().zip(changes).enumerate().map(write).collect();
    (paths, tree.open().1)
}

fn resource_in<'b>(batch: &'b FileBatch, path: &str) -> Option<(&'b ObjectKey, &'b Resource)> {
    batch.observations.iter().find_map(|Observation { key, object }| {
        let object = object.as_ref()?;
        (*object.origin.as_ref()?.file == *path).then_some((key, &object.resource))
    })
}

#[test]
fn nothing_is_dropped_silently() {
    let count = objects().len();
    let (correct_paths, correct) = scan(&Tree::new(), &vec![Change::None; count]);
    assert_eq!(correct.findings, []);
    let config = Config { cases: scale::cases(200), failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new(config);
    let result = runner.run(&prop::collection::vec(change(), count), |changes| {
        let (paths, batch) = scan(&Tree::new(), &changes);
        for ((change, path), correct_path) in changes.iter().zip(&paths).zip(&correct_paths) {
            let expected = resource_in(&correct, correct_path).expect("an object in each correct file");
            let is_used = resource_in(&batch, path) == Some(expected);
            let mut locations = batch.findings.iter().filter_map(|finding| finding.place.as_ref());
            let is_named = locations.any(|place| walk::is_at_or_below(path, &place.file));
            let is_harmless = matches!(change, Change::None | Change::Saved(_));
            prop_assert!(if is_harmless { is_used && !is_named } else { is_named }, "{path}: {:#?}", batch.findings);
        }
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{error}"));
}
