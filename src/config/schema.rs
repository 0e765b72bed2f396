//! Which keys a settings file may have.

use std::sync::Arc;

use mcdns_core::check::{Finding, FindingCode, suggestion};

use super::tree::{Content, Key, Node};

/// What a key may hold.
enum Shape {
    /// A single value.
    Value,
    /// A list of single values.
    Values,
    /// A list of addresses, each alone or as a mapping with these keys.
    Listeners(&'static [(&'static str, Shape)]),
    /// A mapping with these keys.
    Map(&'static [(&'static str, Shape)]),
    /// A list of mappings with these keys.
    Maps(&'static [(&'static str, Shape)]),
    /// A mapping with any keys.
    Free,
}

use Shape::{Free, Listeners, Map, Maps, Value, Values};

const TOP: Shape = Map(&[
    ("version", Value),
    ("stateDir", Value),
    (
        "sources",
        Map(&[
            ("directory", Value),
            ("hosts", Value),
            (
                "kubernetes",
                Map(&[
                    ("enabled", Value),
                    ("kubeconfig", Value),
                    ("context", Value),
                    ("hostOnly", Value),
                    ("systemNamespace", Value),
                    (
                        "health",
                        Map(&[
                            ("mode", Value),
                            ("period", Value),
                            ("timeout", Value),
                            ("failureThreshold", Value),
                            ("successThreshold", Value),
                            ("grace", Value),
                        ]),
                    ),
                    ("lease", Map(&[("name", Value), ("identity", Value), ("duration", Value)])),
                ]),
            ),
            (
                "skydns",
                Map(&[
                    ("endpoints", Values),
                    ("zones", Values),
                    ("prefix", Value),
                    ("minLeaseTtl", Value),
                    ("maxLeaseTtl", Value),
                    ("username", Value),
                    ("passwordFile", Value),
                    ("ca", Value),
                    ("certificate", Value),
                    ("key", Value),
                ]),
            ),
        ]),
    ),
    (
        "serve",
        Map(&[
            ("advertise", Values),
            (
                "listen",
                Listeners(&[
                    ("address", Value),
                    ("transports", Values),
                    ("certificate", Value),
                    ("key", Value),
                    ("path", Value),
                    ("payload", Value),
                    ("transfers", Value),
                    ("rateLimit", Value),
                    ("connections", Value),
                    ("connectionsPerClient", Value),
                    ("idleTimeout", Value),
                    ("lifetime", Value),
                ]),
            ),
            ("nsid", Value),
            ("version", Value),
            ("identity", Value),
            ("cookies", Map(&[("enabled", Value), ("secret", Value), ("otherSecret", Value), ("secretFile", Value)])),
            (
                "rateLimit",
                Map(&[("responsesPerSecond", Value), ("slip", Value), ("ipv4Prefix", Value), ("ipv6Prefix", Value)]),
            ),
            ("queryLog", Map(&[("file", Value), ("format", Value), ("sample", Value)])),
            ("dnstap", Map(&[("socket", Value), ("file", Value), ("sample", Value), ("queries", Value)])),
            ("user", Value),
            ("handover", Value),
            ("workers", Value),
            (
                "keys",
                Maps(&[
                    ("name", Value),
                    ("algorithm", Value),
                    ("macSize", Value),
                    ("secret", Value),
                    ("secretFile", Value),
                ]),
            ),
            ("transfer", Map(ALL_TRANSFERS)),
            (
                "zones",
                Maps(&[
                    ("apex", Value),
                    ("file", Value),
                    ("nameServers", Maps(&[("name", Value), ("addresses", Values)])),
                    (
                        "soa",
                        Map(&[
                            ("contact", Value),
                            ("refresh", Value),
                            ("retry", Value),
                            ("expire", Value),
                            ("negativeTtl", Value),
                        ]),
                    ),
                    ("transfer", Map(TRANSFER)),
                ]),
            ),
        ]),
    ),
    ("memberSelector", Map(&[("matchLabels", Free), ("matchExpressions", Maps(EXPRESSION))])),
    ("emptyLevels", Value),
    ("statusEntries", Value),
    ("dnsEndpoints", Map(&[("groups", Values), ("read", Values)])),
    (
        "publish",
        Map(&[
            ("manager", Value),
            (
                "to",
                Maps(&[
                    ("name", Value),
                    ("zones", Values),
                    ("policy", Value),
                    ("adopt", Value),
                    ("emptyLevels", Value),
                    ("etcd", Free),
                    ("route53", Free),
                    ("webhook", Free),
                    ("memory", Free),
                ]),
            ),
        ]),
    ),
    ("webhook", Map(&[("listen", Value), ("zones", Values), ("emptying", Value)])),
    ("admin", Map(&[("listen", Value)])),
    ("history", Map(&[("changes", Value), ("memory", Value), ("disk", Value)])),
    ("log", Map(&[("format", Value), ("level", Value)])),
    ("tracing", Map(&[("endpoint", Value), ("ca", Value), ("sample", Value)])),
]);

/// `transfer` of a zone.
const TRANSFER: &[(&str, Shape)] =
    &[("allow", Values), ("keys", Values), ("rules", RULES), ("notify", NOTIFY), ("notifySource", Values)];

/// `serve.transfer`: defaults for zones without their own, and limits for all zones together.
const ALL_TRANSFERS: &[(&str, Shape)] = &[
    ("allow", Values),
    ("keys", Values),
    ("rules", RULES),
    ("notify", NOTIFY),
    ("notifySource", Values),
    ("concurrent", Value),
    ("history", Map(&[("changes", Value), ("zoneSize", Value), ("memory", Value)])),
];

const RULES: Shape = Maps(&[("allow", Values), ("keys", Values)]);
const NOTIFY: Shape = Listeners(&[("address", Value), ("key", Value), ("source", Value)]);

const EXPRESSION: &[(&str, Shape)] = &[("key", Value), ("operator", Value), ("values", Values)];

/// Reports every unknown key and every node of the wrong kind.
pub(super) fn check(node: &Node, file: &Arc<str>) -> Vec<Finding> {
    let mut checker = Checker { file, findings: Vec::new() };
    checker.check(node, &TOP, "");
    checker.findings
}

/// The path of the first setting outside of lists for which this holds.
pub(super) fn find(is_it: &dyn Fn(&str) -> bool) -> Option<String> {
    fn below(shape: &Shape, path: &str, is_it: &dyn Fn(&str) -> bool) -> Option<String> {
        let Map(keys) = shape else { return None };
        keys.iter().find_map(|(key, shape)| {
            let path = if path.is_empty() { (*key).to_owned() } else { format!("{path}.{key}") };
            if is_it(&path) { Some(path) } else { below(shape, &path, is_it) }
        })
    }
    below(&TOP, "", is_it)
}

struct Checker<'a> {
    file: &'a Arc<str>,
    findings: Vec<Finding>,
}

impl Checker<'_> {
    fn check(&mut self, node: &Node, shape: &Shape, path: &str) {
        match (shape, &node.content) {
            (_, Content::Nothing) | (Value | Values | Listeners(_), Content::Scalar(_)) | (Free, Content::Map(_)) => {}
            (Values, Content::List(items)) => {
                for (index, item) in items.iter().enumerate() {
                    self.check(item, &Value, &format!("{path}[{index}]"));
                }
            }
            (Listeners(keys), Content::List(items)) => {
                for (index, item) in items.iter().enumerate() {
                    if !matches!(item.content, Content::Scalar(_)) {
                        self.check_map(item, keys, &format!("{path}[{index}]"));
                    }
                }
            }
            (Maps(keys), Content::List(items)) => {
                for (index, item) in items.iter().enumerate() {
                    self.check_map(item, keys, &format!("{path}[{index}]"));
                }
            }
            (Map(keys), _) => self.check_map(node, keys, path),
            (shape, content) => {
                self.refuse(node, path, format!("is {}", content.kind()), Some(format!("write {}", shape.wanted())));
            }
        }
    }

    fn check_map(&mut self, node: &Node, keys: &'static [(&'static str, Shape)], path: &str) {
        let entries = match &node.content {
            Content::Map(entries) => entries,
            Content::Nothing => return,
            other => {
                let message = format!("is {}", other.kind());
                let names: Vec<_> = keys.iter().map(|(name, _)| *name).collect();
                let help = format!("write a mapping with some of the keys {}", names.join(", "));
                return self.refuse(node, path, message, Some(help));
            }
        };
        for (key, value) in entries {
            let path = if path.is_empty() { key.text.clone() } else { format!("{path}.{}", key.text) };
            if let Some((_, shape)) = keys.iter().find(|(name, _)| *name == key.text) {
                self.check(value, shape, &path);
                continue;
            }
            let help = suggestion(&key.text, keys.iter().map(|(name, _)| *name), "settings");
            self.refuse_key(key, &path, "is not a known setting", help);
        }
    }

    fn refuse(&mut self, node: &Node, path: &str, message: String, help: Option<String>) {
        let mut finding = Finding::new(FindingCode::RefusedSetting, message).at(self.file, node.line, node.column);
        finding.field = Some(path.to_owned()).filter(|path| !path.is_empty());
        finding.help = help;
        self.findings.push(finding);
    }

    fn refuse_key(&mut self, key: &Key, path: &str, message: &str, help: String) {
        let finding = Finding::new(FindingCode::RefusedSetting, message).at(self.file, key.line, key.column);
        self.findings.push(finding.field(path).help(help));
    }
}

impl Shape {
    fn wanted(&self) -> &'static str {
        match self {
            Value => "a single value",
            Values => "a list of values",
            Listeners(_) | Maps(_) => "a list",
            Map(_) | Free => "a mapping",
        }
    }
}
