//! Adds to the CRD schemas what the Rust types cannot express: bounds, name patterns, validation rules, and fields that
//! only other programs write and read. Together these are the *limits* of a kind.
//!
//! Names that people write are checked by a rule (CEL) and not a pattern, because a rule can say what is wrong. An API
//! server estimates the cost of a rule beforehand from the bounds, so each string with a rule has a `maxLength` and
//! each list a `maxItems`, far above what fits into one object. A test checks the estimate.

mod traffic;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// `status` of a DNSEndpoint, which its consumer writes.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct DnsEndpointStatus {
    /// `metadata.generation` that the consumer has seen.
    observed_generation: Option<i64>,
}

/// Longest name in text, with a dot at its end (RFC 1035 section 2.3.4).
const LONGEST_NAME: u32 = 254;
/// Largest TTL (RFC 2181 section 8).
const LARGEST_TTL: u32 = 2_147_483_647;
/// Hosts in one record: as many as the API server's cost limit for the rule of each host allows.
const MOST_HOSTS: u32 = 4_000;

/// A label of letters, digits and hyphens, in RE2. Underscores are accepted because KubeFed accepted them, and before
/// Kubernetes 1.30 the status of an object that breaks a rule could not be written. mcdns skips only the affected name.
const LABEL: &str = r"\w([-\w]{0,61}\w)?";
/// Names of most Kubernetes objects (RFC 1123 subdomains).
const OBJECT_NAME: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";
/// Names of namespaces (RFC 1123 labels).
const NAMESPACE: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$";
/// Names in the rules of a Domain.
const NAME_PATTERN: &str = r"^([*][.])?([-\w]|[{]namespace[}])+([.]([-\w]|[{]namespace[}])+)*[.]?$";

/// Puts the limits of a kind into its schema.
pub(super) fn put(kind: &str, schema: &mut Value) {
    for (path, members) in of(kind) {
        let pointer: String = path.split_terminator('.').map(step).collect();
        let Some(Value::Object(place)) = schema.pointer_mut(&pointer) else { continue };
        if let Value::Object(members) = members {
            for (name, value) in members {
                match (place.get_mut(&name), value) {
                    (Some(Value::Object(there)), Value::Object(more)) if name == "properties" => there.extend(more),
                    (_, value) => {
                        place.insert(name, value);
                    }
                }
            }
        }
    }
}

/// Paths of fields, with what is added to their schemas. `[]` stands for the items of a list, `{}` for the values of a
/// map, and the empty path for the object.
pub(super) fn of(kind: &str) -> Vec<(&'static str, Value)> {
    let ttl = json!({"minimum": 0, "maximum": LARGEST_TTL});
    let mut limits = match kind {
        "Domain" => vec![
            ("domain", name("^L([.]L)*[.]?$", "a domain is a DNS name such as example.com")),
            (
                "nameServer",
                name(
                    "^(L([.]L)*[.]?|[0-9A-Fa-f:.]*)$",
                    "a name server is a host name such as ns1.example.com, or an IP address",
                ),
            ),
            ("allowedNamespaces", json!({"x-kubernetes-list-type": "set"})),
            ("allowedNamespaces.[]", json!({"pattern": NAMESPACE, "maxLength": 63})),
            ("namespaceRules.[]", json!({"required": ["namespace", "names"]})),
            ("namespaceRules.[].namespace", json!({"pattern": format!("^[*]$|{NAMESPACE}"), "maxLength": 63})),
            ("namespaceRules.[].names.[]", json!({"pattern": NAME_PATTERN, "maxLength": LONGEST_NAME})),
        ],
        "ServiceDNSRecord" => vec![
            ("spec", json!({"required": ["domainRef"]})),
            ("spec.domainRef", json!({"pattern": OBJECT_NAME, "maxLength": 253})),
            ("spec.recordTTL", ttl),
            (
                "spec.dnsPrefix",
                name("^(L([.]L)*)?$", "a prefix is one or more labels of letters, digits and hyphens, such as www"),
            ),
            (
                "spec.externalName",
                name("^(L([.]L)*)?$", "it replaces the first label: letters, digits and hyphens, such as web"),
            ),
        ],
        "IngressDNSRecord" => {
            vec![("spec.recordTTL", ttl), ("spec.hosts", json!({"maxItems": MOST_HOSTS})), ("spec.hosts.[]", host())]
        }
        "DNSEndpoint" => vec![
            ("spec.endpoints.[].recordTTL", ttl),
            // These fields are as in external-dns 0.21, because others may write a DNSEndpoint for its providers.
            (
                "spec.endpoints.[]",
                json!({"properties": {
                    "setIdentifier": {
                        "type": "string",
                        "description": "Distinguishes RRsets with the same name and type, for providers with routing policies.",
                    },
                    "providerSpecific": {
                        "type": "array",
                        "description": "Settings for a provider beyond DNS.",
                        "items": {
                            "type": "object",
                            "properties": {
                                "name": {"type": "string", "description": "Name of the property."},
                                "value": {"type": "string", "description": "Its value."},
                            },
                        },
                    },
                }}),
            ),
        ],
        "KubeFedCluster" => vec![
            (
                "spec",
                json!({"required": ["apiEndpoint", "secretRef"], "properties": {
                    "proxyURL": {"type": "string", "description": "Proxy through which the API server is reached."},
                }}),
            ),
            ("spec.apiEndpoint", json!({"maxLength": 4096})),
            ("spec.caBundle", json!({"format": "byte"})),
            ("spec.secretRef", json!({"required": ["name"]})),
            ("spec.secretRef.name", json!({"pattern": OBJECT_NAME, "maxLength": 253})),
            (
                "spec.disabledTLSValidations",
                json!({
                    "maxItems": 16,
                    "x-kubernetes-validations": [rule("!('*' in self) || self.size() == 1", "* must be the only item")],
                }),
            ),
            ("spec.disabledTLSValidations.[]", json!({"enum": ["*", "SubjectName", "ValidityPeriod"]})),
            (
                "status",
                json!({"properties": {
                    "kubernetesVersion": {"type": "string", "description": "Kubernetes version of the cluster, written by KubeFed."},
                }}),
            ),
            ("status.region", json!({"nullable": true})),
            ("status.conditions.[]", json!({"required": ["type", "status"]})),
            ("status.conditions.[].lastProbeTime", json!({"format": "date-time"})),
            ("status.conditions.[].lastTransitionTime", json!({"format": "date-time"})),
        ],
        "Site" => vec![
            ("spec", json!({"required": ["role", "epoch", "namespace"]})),
            ("spec.role", json!({"enum": ["server", "agent"]})),
            ("spec.epoch", json!({"minimum": 1})),
            ("spec.coordinatorTerm", json!({"minimum": 0})),
            ("spec.namespace", json!({"pattern": NAMESPACE, "maxLength": 63})),
            ("spec.namespaces.[]", json!({"pattern": NAMESPACE, "maxLength": 63})),
            ("spec.apiEndpoint", json!({"maxLength": 4096})),
            ("spec.caBundle", json!({"format": "byte"})),
            ("spec.disabledTLSValidations.[]", json!({"enum": ["*", "SubjectName", "ValidityPeriod"]})),
            ("spec.reportRef", json!({"required": ["namespace", "name"]})),
            ("spec.secretRef", json!({"required": ["name"]})),
            ("spec.secretRef.name", json!({"pattern": OBJECT_NAME, "maxLength": 253})),
            ("status.epoch", json!({"minimum": 0})),
            ("status.firstReportTime", json!({"format": "date-time"})),
        ],
        "TrafficPolicy" => traffic::policy(),
        "Drain" => traffic::drain(),
        _ => Vec::new(),
    };
    if matches!(kind, "Domain" | "ServiceDNSRecord" | "IngressDNSRecord" | "TrafficPolicy" | "Drain" | "Site") {
        limits.extend([
            (
                "status.conditions",
                // So that several writers may each have a condition of their own.
                json!({"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["type"]}),
            ),
            ("status.conditions.[]", json!({"required": ["type", "status"]})),
            ("status.conditions.[].status", json!({"enum": ["True", "False", "Unknown"]})),
            ("status.conditions.[].lastTransitionTime", json!({"format": "date-time"})),
        ]);
    }
    if matches!(kind, "ServiceDNSRecord" | "IngressDNSRecord") {
        // KubeFed's definitions before v0.6.0 had no type here, so `ports` and `ipMode` of a load balancer were kept.
        limits.push(("status.dns.[].loadBalancer", json!({"x-kubernetes-preserve-unknown-fields": true})));
        limits.push(("status.dns.[].loadBalancer.ingress.[]", json!({"x-kubernetes-preserve-unknown-fields": true})));
    }
    limits
}

fn host() -> Value {
    let mut host =
        name("^([*][.])?L([.]L)*[.]?$", "a host is a DNS name such as www.example.com, with * only as its first label");
    let all_digits = rule("!self.matches('^[0-9]+([.][0-9]+){3}[.]?$')", "an IP address is not a host name");
    if let Some(rules) = host["x-kubernetes-validations"].as_array_mut() {
        rules.push(all_digits);
    }
    host
}

/// A string that `pattern` must match; `L` in it is a label. Internationalized names pass: mcdns converts or reports them.
fn name(pattern: &str, message: &str) -> Value {
    let pattern = pattern.replace('L', LABEL);
    json!({
        "maxLength": LONGEST_NAME,
        "x-kubernetes-validations": [rule(&format!("self.matches(r'{pattern}') || self.matches('[[:^ascii:]]')"), message)],
    })
}

fn rule(rule: &str, message: &str) -> Value {
    json!({"rule": rule, "message": message})
}

/// Converts one part of a path to a part of a JSON pointer.
fn step(part: &str) -> String {
    match part {
        "[]" => "/items".to_owned(),
        "{}" => "/additionalProperties".to_owned(),
        _ => format!("/properties/{part}"),
    }
}
