//! Fields that the kinds of mcdns do not have. An API server refuses or drops them; in a file they are misspelt settings
//! that nothing would act on.

use std::fmt;

use mcdns_core::check::{shorten, suggestion};
use serde::{
    Deserialize, Deserializer,
    de::{IgnoredAny, MapAccess, Visitor},
};

use super::{
    field::{FieldError, Node},
    wire::Text,
};

/// Fields of a Domain, which has no spec.
pub(super) const DOMAIN: &[&str] = &["domain", "nameServer", "allowedNamespaces"];
/// Fields in the spec of a ServiceDNSRecord.
pub(super) const SERVICE_RECORD: &[&str] =
    &["domainRef", "recordTTL", "dnsPrefix", "externalName", "allowServiceWithoutEndpoints"];
/// Fields in the spec of an IngressDNSRecord.
pub(super) const INGRESS_RECORD: &[&str] = &["hosts", "recordTTL"];
/// Fields that every object may have.
const OF_ALL: &[&str] = &["apiVersion", "kind", "metadata", "status"];

/// The valid fields of a kind, against which objects in files are checked.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fields {
    Unchecked,
    TopLevel(&'static [&'static str]),
    Spec(&'static [&'static str]),
}

/// The keys of a map.
struct Keys(Vec<String>);

#[derive(Deserialize)]
struct WithSpec {
    spec: Option<Keys>,
}

/// A warning for each field that an object of this kind does not have; none for kinds of others.
pub(super) fn unknown_fields(fields: Fields, body: Node<'_>) -> Vec<FieldError> {
    let (known, path, keys) = match fields {
        Fields::TopLevel(known) => (known, "", body.read::<Keys>("").ok()),
        Fields::Spec(known) => (known, "spec.", body.read::<WithSpec>("").ok().and_then(|object| object.spec)),
        Fields::Unchecked => return Vec::new(),
    };
    let is_known = |key: &str| known.contains(&key) || path.is_empty() && OF_ALL.contains(&key);
    let unknown = keys.into_iter().flat_map(|keys| keys.0).filter(|key| !is_known(key));
    let warning = |key: String| {
        let help = suggestion(&key, known.iter().copied(), "fields");
        FieldError::about(format!("{path}{}", shorten(&key)), "is not a known field, and has no effect").help(help)
    };
    unknown.map(warning).collect()
}

impl<'de> Deserialize<'de> for Keys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct KeysVisitor;

        impl<'de> Visitor<'de> for KeysVisitor {
            type Value = Vec<String>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut keys = Vec::new();
                while let Some((key, IgnoredAny)) = map.next_entry::<Text<'_>, _>()? {
                    keys.push(key.0.into_owned());
                }
                Ok(keys)
            }
        }

        deserializer.deserialize_map(KeysVisitor).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use mcdns_core::model::Kind;
    use serde_json::{Value, json};

    use super::*;
    use crate::objects::{
        ResourceType,
        tests::{DNS, META, complaints, host},
    };

    #[test]
    fn the_fields_are_those_of_the_definitions() {
        let definitions = mcdns_api::crd::crds();
        let fields = |kind: &str, path: &str| -> BTreeSet<String> {
            let is_kind = |one: &&Value| one["spec"]["names"]["kind"] == kind;
            let definition = definitions.iter().find(is_kind).expect("a definition");
            let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
            schema.pointer(path).and_then(Value::as_object).expect("fields").keys().cloned().collect()
        };
        let known = |lists: &[&[&str]]| lists.concat().into_iter().map(str::to_owned).collect::<BTreeSet<_>>();
        let spec = "/properties/spec/properties";
        assert_eq!(fields("Domain", "/properties"), known(&[DOMAIN, OF_ALL]));
        assert_eq!(fields("ServiceDNSRecord", spec), known(&[SERVICE_RECORD]));
        assert_eq!(fields("IngressDNSRecord", spec), known(&[INGRESS_RECORD]));
    }

    #[test]
    fn what_is_missing_may_be_there_under_another_name() {
        let missing = "f:1: error[wrong-object]: Domain shop/web: domain: is missing\n  help: add the zone's name, for \
                       example `domain: example.com` (there is no spec)";
        for (written, unknown) in [
            ("domian: example.com", "domian: is not a known field, and has no effect\n  help: did you mean `domain`?"),
            (
                "spec: {domain: example.com}",
                "spec: is not a known field, and has no effect\n  help: known fields: domain, nameServer, allowedNamespaces",
            ),
        ] {
            let unknown = format!("f:1: warning[wrong-object]: Domain shop/web: {unknown}");
            let told = complaints(&host(&format!("{DNS}kind: Domain\n{META}{written}\n")));
            assert_eq!(told, [missing, &unknown]);
        }
    }

    #[test]
    fn a_misspelt_field_is_told_with_the_one_that_was_meant() {
        let all = json!({
            "apiVersion": "x", "kind": "x", "metadata": {}, "status": {"any": 1},
            "domain": "example.com", "allowedNamespace": ["shop"],
            "spec": {"domainRef": "galactic", "recordTtl": 60, "dnsprefix": "web", "hosts": [], "x.y": null},
        });
        for (kind, expected) in [
            (Kind::Domain, &["allowedNamespace did you mean `allowedNamespaces`?", "spec known fields: "][..]),
            (
                Kind::ServiceRecord,
                &[
                    "spec.dnsprefix did you mean `dnsPrefix`?",
                    "spec.hosts known fields: ",
                    "spec.recordTtl did you mean `recordTTL`?",
                    "spec.x.y known fields: ",
                ],
            ),
            (Kind::Service, &[]),
        ] {
            let text = all.to_string();
            for body in [Node::Yaml(&all), Node::Json(&text)] {
                let told = unknown_fields(ResourceType::of(kind).fields, body).into_iter();
                let told: Vec<String> =
                    told.map(|error| format!("{} {}", error.field, error.help.unwrap_or_default())).collect();
                assert_eq!(told.len(), expected.len(), "{told:#?}");
                assert!(told.iter().zip(expected).all(|(told, expected)| told.starts_with(expected)), "{told:#?}");
            }
        }
    }
}
