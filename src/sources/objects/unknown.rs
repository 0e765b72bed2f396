//! Finds unknown fields in Kubernetes manifests. An API server would reject or prune them, but in a file a misspelt
//! field would otherwise be ignored silently.

use std::fmt;

use mcdns_model::check::{Reason, shorten, suggestion};
use serde::{
    Deserializer,
    de::{self, DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor},
};

use super::{
    field::{FieldError, Node, push_segment},
    shapes::Shape,
    wire::Text,
};

/// Most unknown fields that are reported for one object.
const MAX_UNKNOWN: usize = 100;

/// Returns a warning for each unknown field. `shape` lists the known fields, and `path` is the position of `node` in
/// its object.
pub(super) fn unknown_fields(shape: Shape, node: Node<'_>, path: &str) -> Vec<FieldError> {
    let mut found = Vec::new();
    let walk = Walk { shape, parent: Shape::Any, path: Path::Root(path), found: &mut found };
    // A value of the wrong type is reported by the parser of its kind.
    let _ = walk.deserialize(&mut serde_json::Deserializer::from_str(node.0));
    found
}

/// Whether `word` is a misspelling of `known`: it differs only in case and in a letter or two. This is stricter than
/// [`suggestion`], so it can be used where other words may be valid too.
pub(crate) fn is_typo(word: &str, known: &str) -> bool {
    let edits = if known.len() < 8 { 1 } else { 2 };
    // Computing the edit distance for every field is slow. First compare the sets of letters: each letter that `known`
    // lacks needs at least one edit.
    let letters = |text: &str| text.bytes().filter(u8::is_ascii).fold(0_u32, |set, octet| set | 1 << (octet % 32));
    word != known
        && word.len().abs_diff(known.len()) <= edits
        && (letters(word) & !letters(known)).count_ones() as usize <= edits
        && strsim::osa_distance(&word.to_ascii_lowercase(), &known.to_ascii_lowercase()) <= edits
}

/// The path of a field, which is formatted only if a warning needs it.
enum Path<'a> {
    Root(&'a str),
    Key(&'a Self, &'a str),
    Index(&'a Self, usize),
}

impl Path<'_> {
    fn text(&self) -> String {
        match self {
            Self::Root(text) => (*text).to_owned(),
            Self::Key(parent, key) => {
                let mut text = parent.text();
                push_segment(&mut text, key);
                text
            }
            Self::Index(parent, index) => format!("{}[{index}]", parent.text()),
        }
    }
}

/// Checks one value, and everything in it.
struct Walk<'a> {
    shape: Shape,
    parent: Shape,
    path: Path<'a>,
    found: &'a mut Vec<FieldError>,
}

impl Walk<'_> {
    /// The help for a key that the shape does not list; `None` if the key may be valid.
    fn correction(&self, key: &str) -> Option<String> {
        let is_closed = matches!(self.shape, Shape::Only(_));
        let names = || self.shape.fields().iter().map(|(name, _)| *name);
        if key.starts_with("x-") {
            // By convention, `x-` keys hold YAML anchors.
            None
        } else if let Some((name, _)) = self.shape.fields().iter().find(|(_, inner)| inner.field(key).is_some()) {
            Some(format!("move it under `{name}`"))
        } else if let Some(name) = names().find(|name| is_typo(key, name)) {
            Some(format!("did you mean `{name}`?"))
        } else if is_closed && self.parent.field(key).is_some() {
            Some("move it up one level".to_owned())
        } else if is_closed && self.shape.fields().is_empty() {
            Some("remove it".to_owned())
        } else {
            is_closed.then(|| suggestion(&shorten(key), names().filter(|name| !Shape::is_common(name)), "fields"))
        }
    }
}

impl<'de> DeserializeSeed<'de> for Walk<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        if matches!(self.shape, Shape::Any) {
            deserializer.deserialize_ignored_any(IgnoredAny).map(drop)
        } else {
            deserializer.deserialize_any(self)
        }
    }
}

impl<'de> Visitor<'de> for Walk<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map or a list")
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        for index in 0_usize.. {
            let path = Path::Index(&self.path, index);
            let next =
                list.next_element_seed(Walk { shape: self.shape, parent: self.parent, path, found: self.found })?;
            if next.is_none() {
                break;
            }
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(Text(key)) = map.next_key()? {
            let shape = self.shape.field(&key);
            if shape.is_none()
                && self.found.len() < MAX_UNKNOWN
                && let Some(help) = self.correction(&key)
            {
                let field = Path::Key(&self.path, &shorten(&key)).text();
                self.found.push(
                    FieldError::new(Reason::UnknownField, field, "is not a known field, and has no effect").help(help),
                );
            }
            let (shape, path) = (shape.unwrap_or(Shape::Any), Path::Key(&self.path, &key));
            map.next_value_seed(Walk { shape, parent: self.shape, path, found: self.found })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::ResourceKind;
    use rstest::rstest;

    use super::*;
    use crate::objects::{
        ResourceType,
        tests::{DNS, META, finding_texts, host},
        yaml,
    };

    #[test]
    fn a_misnamed_required_field_is_reported_as_missing_and_unknown() {
        let missing = "f:1: error[wrong-object]: Domain shop/web: domain: is missing\n  help: add the zone's name, for \
                       example `domain: example.com` (there is no spec)";
        for (written, unknown) in [
            ("domian: example.com", "domian: is not a known field, and has no effect\n  help: did you mean `domain`?"),
            (
                "spec: {domain: example.com}",
                "spec: is not a known field, and has no effect\n  help: known fields: domain, nameServer, allowedNamespaces, \
                 namespaceRules, reserveServiceNames",
            ),
        ] {
            let unknown = format!("f:1: warning[wrong-object]: Domain shop/web: {unknown}");
            let findings = finding_texts(&host(&format!("{DNS}kind: Domain\n{META}{written}\n")));
            assert_eq!(findings, [missing, &unknown]);
        }
    }

    #[rstest]
    #[case(ResourceKind::Domain, "allowedNamespace: []", "allowedNamespace: did you mean `allowedNamespaces`?")]
    #[case(ResourceKind::ServiceRecord, "spec: {recordTtl: 60}", "spec.recordTtl: did you mean `recordTTL`?")]
    #[case(ResourceKind::ServiceRecord, "dnsPrefix: web", "dnsPrefix: move it under `spec`")]
    #[case(ResourceKind::IngressRecord, "spec: {a.b: 1}", "spec[a.b]: known fields: hosts, recordTTL")]
    #[case(ResourceKind::IngressRecord, "{x-shared: 1, status: {any: 1}, spec: null}", "")]
    #[case(
        ResourceKind::DnsEndpoint(mcdns_model::EndpointFamily::KubeFed),
        "spec: {endpoint: []}",
        "spec.endpoint: did you mean `endpoints`?"
    )]
    #[case(
        ResourceKind::DnsEndpoint(mcdns_model::EndpointFamily::KubeFed),
        "spec: {endpoints: [null, {target: []}]}",
        "spec.endpoints[1].target: did you mean `targets`?"
    )]
    #[case(
        ResourceKind::DnsEndpoint(mcdns_model::EndpointFamily::KubeFed),
        "spec: {endpoints: [{labels: {any: a}, providerSpecific: [{vlaue: a}]}]}",
        "spec.endpoints[0].providerSpecific[0].vlaue: did you mean `value`?"
    )]
    #[case(ResourceKind::Cluster, "status: {zone: [a]}", "status.zone: did you mean `zones`?")]
    #[case(
        ResourceKind::Cluster,
        "status: {conditions: [{region: a}]}",
        "status.conditions[0].region: move it up one level"
    )]
    #[case(
        ResourceKind::ServicePlacement,
        "spec: {template: {any: 1}, placement: {cluster: []}}",
        "spec.placement.cluster: did you mean `clusters`?"
    )]
    #[case(
        ResourceKind::Service,
        "status: {loadBalancer: {ingress: [{IP: a}]}}",
        "status.loadBalancer.ingress[0].IP: did you mean `ip`?"
    )]
    #[case(ResourceKind::Service, "status: {loadBalancer: {ingress: [{ipMode: VIP, future: 1}]}}", "")]
    #[case(
        ResourceKind::EndpointSlice,
        "endpoints: [{ready: false, zone: a}]",
        "endpoints[0].ready: move it under `conditions`"
    )]
    fn an_unknown_field_gets_its_correction(#[case] kind: ResourceKind, #[case] text: &str, #[case] expected: &str) {
        let json = yaml::convert(text).expect("good syntax").json;
        let found = unknown_fields(ResourceType::of(kind).shape, Node(&json), "").into_iter();
        let found: Vec<_> =
            found.map(|error| format!("{}: {}", error.field, error.help.as_deref().unwrap_or_default())).collect();
        assert_eq!(found.concat(), expected);
    }
}
