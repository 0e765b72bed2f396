//! The definitions hold what an API server demands of them, and what KubeFed accepted.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::*;

/// Highest estimated cost that an API server allows for a rule (`StaticEstimatedCostLimit` of apiextensions-apiserver).
const MOST_FOR_A_RULE: u64 = 10_000_000;

/// A kind with its fields and their types, and what of them is required.
type Fields = (&'static str, &'static [(&'static str, &'static str)], &'static [&'static str]);

/// The fields of KubeFed v0.6.1, and those that later releases added to KubeFedCluster; DNSEndpoint as external-dns 0.21.
const OF_KUBEFED: &[Fields] = &[
    ("Domain", &[("domain", "string"), ("nameServer", "string")], &["domain"]),
    (
        "ServiceDNSRecord",
        &[
            ("spec.domainRef", "string"),
            ("spec.recordTTL", "integer"),
            ("spec.dnsPrefix", "string"),
            ("spec.externalName", "string"),
            ("spec.allowServiceWithoutEndpoints", "boolean"),
            ("status.domain", "string"),
            ("status.dns.[].cluster", "string"),
            ("status.dns.[].loadBalancer.ingress.[].ip", "string"),
            ("status.dns.[].loadBalancer.ingress.[].hostname", "string"),
            ("status.dns.[].zones.[]", "string"),
            ("status.dns.[].region", "string"),
        ],
        &["spec.domainRef"],
    ),
    (
        "IngressDNSRecord",
        &[
            ("spec.hosts.[]", "string"),
            ("spec.recordTTL", "integer"),
            ("status.dns.[].cluster", "string"),
            ("status.dns.[].loadBalancer", "object"),
        ],
        &[],
    ),
    (
        "DNSEndpoint",
        &[
            ("spec.endpoints.[].dnsName", "string"),
            ("spec.endpoints.[].targets.[]", "string"),
            ("spec.endpoints.[].recordType", "string"),
            ("spec.endpoints.[].recordTTL", "integer"),
            ("spec.endpoints.[].labels", "object"),
            ("spec.endpoints.[].setIdentifier", "string"),
            ("spec.endpoints.[].providerSpecific.[].name", "string"),
            ("spec.endpoints.[].providerSpecific.[].value", "string"),
            ("status.observedGeneration", "integer"),
        ],
        &[],
    ),
    (
        "KubeFedCluster",
        &[
            ("spec.apiEndpoint", "string"),
            ("spec.caBundle", "string"),
            ("spec.secretRef.name", "string"),
            ("spec.disabledTLSValidations.[]", "string"),
            ("spec.proxyURL", "string"),
            ("status.conditions.[].lastProbeTime", "string"),
            ("status.conditions.[].lastTransitionTime", "string"),
            ("status.conditions.[].message", "string"),
            ("status.conditions.[].reason", "string"),
            ("status.kubernetesVersion", "string"),
            ("status.region", "string"),
            ("status.zones.[]", "string"),
        ],
        &["spec", "spec.apiEndpoint", "spec.secretRef", "spec.secretRef.name"],
    ),
];

fn schemas() -> BTreeMap<String, Value> {
    let named = |crd: Value| {
        let kind = crd["spec"]["names"]["kind"].as_str().expect("a kind").to_owned();
        (kind, crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone())
    };
    crds().into_iter().map(named).collect()
}

/// Calls `look` with every schema within, and its path.
fn walk(path: &str, schema: &Value, look: &mut impl FnMut(&str, &Value)) {
    look(path, schema);
    let below = |part: &str| if path.is_empty() { part.to_owned() } else { format!("{path}.{part}") };
    for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
        walk(&below(name), inner, look);
    }
    if let Some(items) = schema.get("items") {
        walk(&below("[]"), items, look);
    }
    if let Some(values) = schema.get("additionalProperties") {
        walk(&below("{}"), values, look);
    }
}

#[test]
fn every_schema_is_structural_and_changes_no_spec() {
    const ALLOWED: &[&str] = &[
        "type",
        "format",
        "description",
        "properties",
        "items",
        "additionalProperties",
        "required",
        "nullable",
        "enum",
        "pattern",
        "minimum",
        "maximum",
        "maxLength",
        "minItems",
        "maxItems",
        "maxProperties",
        "anyOf",
        "x-kubernetes-list-type",
        "x-kubernetes-list-map-keys",
        "x-kubernetes-validations",
        "x-kubernetes-preserve-unknown-fields",
    ];
    for (kind, schema) in schemas() {
        walk("", &schema, &mut |path, schema| {
            let is_untyped = schema["type"].is_null() && schema["x-kubernetes-preserve-unknown-fields"] == true;
            assert!(schema["type"].is_string() || is_untyped, "{kind} {path} has no type of its own: {schema}");
            for member in schema.as_object().expect("a schema").keys() {
                let is_default_status =
                    member == "default" && path == "status" && matches!(kind.as_str(), "TrafficPolicy" | "Drain");
                assert!(ALLOWED.contains(&member.as_str()) || is_default_status, "{kind} {path} has {member}");
            }
            let text = schema["description"].as_str();
            assert!(path.starts_with("metadata") || path.contains(['[', '{']) || text.is_some(), "{kind} {path}");
            assert!(text.is_none_or(|text| !text.contains("[`") && !text.contains('\n')), "{kind} {path}: {text:?}");
        });
    }
}

#[test]
fn what_kubefed_accepted_has_its_fields_and_nothing_more_is_required() {
    let schemas = schemas();
    assert_eq!(crds().iter().filter(|crd| crd["spec"]["group"] != "mcdns.io").count(), OF_KUBEFED.len());
    for (kind, fields, required) in OF_KUBEFED {
        let mut found = BTreeMap::new();
        let mut demanded = BTreeSet::new();
        walk("", &schemas[*kind], &mut |path, schema| {
            found.insert(path.to_owned(), schema["type"].as_str().unwrap_or_default().to_owned());
            for name in schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                demanded.insert(if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") });
            }
        });
        for (path, kind_of_value) in *fields {
            assert_eq!(found.get(*path).map(String::as_str), Some(*kind_of_value), "{kind} {path}");
        }
        // Of conditions, KubeFed required the time of the last probe too. It had no rules.
        demanded.retain(|path| !path.starts_with("status.conditions.") && !path.starts_with("namespaceRules."));
        assert_eq!(demanded, required.iter().map(|path| (*path).to_owned()).collect(), "{kind}");
    }
}

/// Whether a schema has the rule against unknown fields, and lets that rule see them.
fn refuses_unknown_fields(schema: &Value) -> bool {
    let mut rules = schema["x-kubernetes-validations"].as_array().into_iter().flatten();
    let has_rule = rules.any(|rule| rule["rule"].as_str().is_some_and(|text| text.starts_with("size(dyn(self)) == ")));
    has_rule && schema["x-kubernetes-preserve-unknown-fields"] == true
}

#[test]
fn domains_drains_and_policies_refuse_unknown_fields_where_people_write() {
    for (kind, schema) in schemas() {
        let is_strict = ["Domain", "Drain", "TrafficPolicy"].contains(&kind.as_str());
        walk("", &schema, &mut |path, schema| {
            let has_fixed_fields = schema["type"] == "object" && schema["additionalProperties"].is_null();
            let is_written_by_people = !path.starts_with("metadata") && !path.starts_with("status");
            let expected = is_strict && has_fixed_fields && is_written_by_people;
            assert_eq!(refuses_unknown_fields(schema), expected, "{kind} {path}");
        });
    }
}

#[test]
fn the_rule_against_unknown_fields_counts_every_known_field() {
    let mut schema = json!({"type": "object", "properties": {
        "names": {"type": "array"},
        "namespace": {"type": "string"},
        "untyped": {},
    }});
    unknown::refuse(&mut schema);
    let expected = json!([{
        "rule": "size(dyn(self)) == (has(self.names) ? 1 : 0) + (has(self.__namespace__) ? 1 : 0) + \
                 (has(dyn(self).untyped) ? 1 : 0)",
        "message": "has an unknown field; the known fields are names, namespace, untyped",
    }]);
    assert_eq!(schema["x-kubernetes-validations"], expected);
}

#[test]
fn every_limit_has_a_field_to_hold() {
    for (kind, schema) in schemas() {
        let mut paths = BTreeSet::new();
        walk("", &schema, &mut |path, _| {
            paths.insert(path.to_owned());
        });
        for (path, _) in limits::of(&kind) {
            assert!(paths.contains(path), "{kind} has no {path}");
        }
    }
}

#[test]
fn records_have_pools_beside_their_released_status() {
    for kind in ["ServiceDNSRecord", "IngressDNSRecord"] {
        let status = &schemas()[kind]["properties"]["status"]["properties"];
        assert_eq!(status["pools"]["items"]["properties"]["readyEndpoints"]["type"], "integer", "{kind}");
        assert_eq!(status["dns"]["type"], "array", "{kind}");
    }
}

#[test]
fn ttls_and_lists_have_their_bounds() {
    let schemas = schemas();
    for (kind, pointer) in [
        ("ServiceDNSRecord", "/properties/spec/properties/recordTTL"),
        ("IngressDNSRecord", "/properties/spec/properties/recordTTL"),
        ("DNSEndpoint", "/properties/spec/properties/endpoints/items/properties/recordTTL"),
    ] {
        let ttl = schemas[kind].pointer(pointer).expect("a TTL");
        assert_eq!((&ttl["minimum"], &ttl["maximum"]), (&json!(0), &json!(2_147_483_647)), "{kind}");
    }
}

/// The estimate of apiextensions-apiserver for `matches`: a tenth of the octets of the longest string (up to four for
/// each character) times a quarter of the pattern, for each possible item. Only an API server can estimate the rules
/// about whole objects, which the end-to-end tests install.
#[test]
fn no_rule_costs_more_than_an_api_server_allows() {
    let mut rules = 0;
    for (kind, schema) in schemas() {
        let mut items: BTreeMap<String, u64> = BTreeMap::new();
        walk("", &schema, &mut |path, schema| {
            items.insert(path.to_owned(), schema["maxItems"].as_u64().unwrap_or(0));
            if schema["type"] == "object" {
                return;
            }
            for rule in schema["x-kubernetes-validations"].as_array().into_iter().flatten() {
                let text = rule["rule"].as_str().expect("a rule");
                assert!(!rule["message"].as_str().expect("a message").is_empty());
                let length = schema["maxLength"].as_u64().or(schema["maxItems"].as_u64()).expect("a bound");
                let of_lists = path.match_indices(".[]").map(|(end, _)| items[&path[..end]]);
                let times: u64 = of_lists.product();
                assert!(times > 0, "{kind} {path} is in a list without an end");
                // Without a pattern a rule costs next to nothing.
                let patterns: u64 = text.split('\'').skip(1).step_by(2).map(|one| one.len() as u64 / 4 + 1).sum();
                let cost = (length * 4).div_ceil(10) * patterns * times;
                assert!(cost < MOST_FOR_A_RULE, "{kind} {path}: {cost}");
                rules += 1;
            }
        });
    }
    assert!(rules > 5, "{rules}");
}

#[test]
fn names_are_shared_with_nobody() {
    // Short names of Kubernetes' own kinds, and of KubeFed's and external-dns'.
    let taken: BTreeSet<&str> =
        "cm cs ds deploy ep ev hpa ing limits netpol no ns pdb po pv pvc quota rc rs sa sc svc \
        sts cj csr crd crds pc fns fsvc fing ingressclass"
            .split_whitespace()
            .collect();
    let mut seen = BTreeSet::new();
    for crd in crds() {
        let names = &crd["spec"]["names"];
        for short in names["shortNames"].as_array().expect("short names") {
            let short = short.as_str().expect("a name").to_owned();
            assert!(!taken.contains(short.as_str()), "{short} is taken");
            assert!(seen.insert(short.clone()), "{short} is there twice");
        }
        assert_eq!(names["categories"], json!(["mcdns"]));
        assert_eq!(crd["spec"]["versions"][0]["subresources"], json!({"status": {}}));
        let columns = crd["spec"]["versions"][0]["additionalPrinterColumns"].as_array().expect("columns");
        assert!(columns.iter().any(|column| column["name"] == "Age" && column["type"] == "date"));
    }
}
