//! Parses `namespaceRules` and `reserveServiceNames` of a Domain, which restrict the DNS names that namespaces may use.
//!
//! A Domain without rules allows every name, so an invalid rule must not make parsing fail. Instead, the error is
//! stored in the result, and the invalid rule allows no name.

use mcdns_model::{
    DomainRules, InvalidRule, NamespaceRule, Resource,
    check::{Reason, shorten},
    collections::SortedMap,
};
use serde::{Deserialize, de::IgnoredAny};
use serde_json::value::RawValue;

use super::{
    auxiliary::ParsedAuxiliary,
    field::{FieldError, Node},
    names::check_namespace,
    unknown::is_typo,
};

const RULES: &str = "namespaceRules";
const RESERVE: &str = "reserveServiceNames";

type Fields<'a> = SortedMap<String, &'a RawValue>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    namespace: String,
    names: Vec<String>,
}

pub(super) fn parse(body: Node<'_>) -> ParsedAuxiliary {
    let (mut rules, mut errors) = (DomainRules::default(), Vec::new());
    for (field, value) in body.read::<Fields<'_>>("")?.iter().filter(|(_, value)| value.get() != "null") {
        let misspelt = |intended| {
            FieldError::new(Reason::UnknownField, field, "is not a known field")
                .help(format!("did you mean `{intended}`?"))
        };
        if field == RULES {
            rules.namespace_rules = Some(namespace_rules(Node(value.get()), &mut errors));
        } else if field == RESERVE {
            let written = Node(value.get()).read(RESERVE).map_err(|error| errors.push(error));
            rules.reserve_service_names = written.unwrap_or(true);
        } else if is_typo(field, RULES) {
            rules.namespace_rules.get_or_insert_default();
            errors.push(misspelt(RULES));
        } else if is_typo(field, RESERVE) {
            rules.reserve_service_names = true;
            errors.push(misspelt(RESERVE));
        }
    }
    rules.invalid =
        errors.into_iter().next().map(|FieldError { field, message, help, .. }| InvalidRule { field, message, help });
    Ok((rules != DomainRules::default()).then(|| Resource::DomainRules(rules.into())))
}

fn namespace_rules(list: Node<'_>, errors: &mut Vec<FieldError>) -> Vec<NamespaceRule> {
    let entries: Vec<&RawValue> = list.read(RULES).map_err(|error| errors.push(error)).unwrap_or_default();
    let mut rules = Vec::new();
    for (index, entry) in entries.into_iter().enumerate() {
        let field = format!("{RULES}[{index}]");
        let rule = Node(entry.get()).read::<Rule>(&field).and_then(|rule| match &*rule.namespace {
            NamespaceRule::ANY => Ok(rule),
            namespace => check_namespace(&format!("{field}.namespace"), namespace).map(|()| rule),
        });
        let Ok(Rule { namespace, names }) = rule.map_err(|error| errors.push(error)) else { continue };
        let (valid, invalid): (Vec<_>, Vec<_>) =
            names.into_iter().enumerate().partition(|(_, name)| NamespaceRule::expand(name, "a").is_some());
        errors.extend(invalid.into_iter().map(|(index, name)| {
            FieldError::invalid(
                format!("{field}.names[{index}]"),
                format!("`{}` is not a name pattern", shorten(&name)),
            )
            .help("write a name such as shop.example.com, with `*.` only at the start; it may contain {namespace}")
        }));
        rules.push(NamespaceRule {
            namespace: namespace.into(),
            names: valid.into_iter().map(|(_, name)| name).collect(),
        });
    }
    rules
}

/// Reports rule fields that are in kubectl's last-applied annotation but not in the stored Domain. This happens with an
/// outdated CRD, because the API server prunes undeclared fields.
pub(super) fn pruned(body: Node<'_>) -> Vec<FieldError> {
    #[derive(Deserialize)]
    struct Object {
        metadata: Metadata,
    }
    #[derive(Deserialize)]
    struct Metadata {
        annotations: Annotations,
    }
    #[derive(Deserialize)]
    struct Annotations {
        #[serde(rename = "kubectl.kubernetes.io/last-applied-configuration")]
        applied: String,
    }
    let fields = |text| serde_json::from_str::<SortedMap<String, Option<IgnoredAny>>>(text).unwrap_or_default();
    let Ok(object) = serde_json::from_str::<Object>(body.0) else { return Vec::new() };
    let (applied, stored) = (fields(&object.metadata.annotations.applied), fields(body.0));
    let is_lost = |field: &&str| applied.get(*field).is_some_and(Option::is_some) && !stored.contains_key(*field);
    let error = |field| {
        FieldError::new(
            Reason::IneffectiveField,
            field,
            "was applied, but the Domain does not have it, so it restricts nothing",
        )
        .help("the CRD may be older than version 4: apply deploy/crds, and then the Domain again")
    };
    [RULES, RESERVE].into_iter().filter(is_lost).map(error).collect()
}
