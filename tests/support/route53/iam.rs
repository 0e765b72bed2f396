//! Evaluates the subset of IAM policies that Route 53 needs.
//!
//! Statements may have `Effect`, `Action`, `Resource`, and a `Condition` with `ForAllValues:StringLike` or
//! `ForAllValues:StringEquals` on the changes of a batch. Anything else panics when the policy is set, so that no
//! element is silently ignored.

use serde_json::Value;

use super::batch::{Action, Change};

/// The supported IAM condition keys. They match a change's record name (without the final dot), type and action (Route
/// 53 Developer Guide, "Using IAM policy
/// conditions").
const KEYS: [&str; 3] = [
    "route53:ChangeResourceRecordSetsNormalizedRecordNames",
    "route53:ChangeResourceRecordSetsRecordTypes",
    "route53:ChangeResourceRecordSetsActions",
];

/// An identity-based policy.
#[derive(Debug, Clone)]
pub(super) struct Policy {
    statements: Vec<Statement>,
}

#[derive(Debug, Clone)]
struct Statement {
    actions: Vec<String>,
    resources: Vec<String>,
    /// Each condition key, with its patterns. Every value must match at least one pattern.
    conditions: Vec<(String, Vec<String>)>,
}

impl Policy {
    /// Parses a policy document.
    ///
    /// # Panics
    ///
    /// If it uses an unsupported element.
    pub(super) fn read(document: &Value) -> Self {
        let statements = document["Statement"].as_array().expect("statements");
        let statements = statements.iter().map(|statement| {
            let known = ["Sid", "Effect", "Action", "Resource", "Condition"];
            let unknown = statement.as_object().into_iter().flatten().find(|(key, _)| !known.contains(&key.as_str()));
            assert!(unknown.is_none(), "{unknown:?} is not supported");
            assert_eq!(statement["Effect"], "Allow", "only `Allow` is supported");
            let mut conditions = Vec::new();
            for (operator, keys) in statement["Condition"].as_object().into_iter().flatten() {
                let known = ["ForAllValues:StringLike", "ForAllValues:StringEquals"];
                assert!(known.contains(&operator.as_str()), "{operator} is not supported");
                for (key, patterns) in keys.as_object().expect("keys of a condition") {
                    assert!(KEYS.contains(&key.as_str()), "{key} is not supported");
                    conditions.push((key.clone(), strings(patterns)));
                }
            }
            Statement { actions: strings(&statement["Action"]), resources: strings(&statement["Resource"]), conditions }
        });
        Self { statements: statements.collect() }
    }

    /// Whether the policy allows an action on a resource, including every change of its batch.
    pub(super) fn allows(&self, action: &str, resource: &str, changes: &[Change]) -> bool {
        let action = format!("route53:{action}");
        self.statements.iter().any(|statement| {
            statement.actions.iter().any(|pattern| wildcard_matches(pattern, &action))
                && statement.resources.iter().any(|pattern| wildcard_matches(pattern, resource))
                && statement.conditions.iter().all(|(key, patterns)| {
                    values(key, changes)
                        .iter()
                        .all(|value| patterns.iter().any(|pattern| wildcard_matches(pattern, value)))
                })
        })
    }
}

/// The values of one of [`KEYS`].
fn values(key: &str, changes: &[Change]) -> Vec<String> {
    let action = |change: &Change| match change.action {
        Action::Create => "CREATE",
        Action::Delete => "DELETE",
        Action::Upsert => "UPSERT",
    };
    let value = |change: &Change| match KEYS.iter().position(|known| *known == key) {
        Some(0) => change.set.name.trim_end_matches('.').to_owned(),
        Some(1) => change.set.kind.clone(),
        _ => action(change).to_owned(),
    };
    changes.iter().map(value).collect()
}

/// Reads a string or a list of strings.
fn strings(value: &Value) -> Vec<String> {
    let one = value.as_str().map(str::to_owned);
    let many = value.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned);
    one.into_iter().chain(many).collect()
}

/// Whether the text matches a pattern with `*` wildcards.
fn wildcard_matches(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == text };
    let Some(text) = text.strip_prefix(first) else { return false };
    (0..=text.len()).filter(|&at| text.is_char_boundary(at)).any(|at| wildcard_matches(rest, &text[at..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_matches_any_text() {
        assert!(wildcard_matches("arn:aws:route53:::change/*", "arn:aws:route53:::change/C1"));
        assert!(wildcard_matches("*.example.com", "\\052.a.example.com") && wildcard_matches("*", ""));
        assert!(
            !wildcard_matches("*.example.com", "example.com")
                && !wildcard_matches("route53:Get*", "route53:ListHostedZones")
        );
    }
}
