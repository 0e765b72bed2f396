//! Checks names and namespaces as an API server does.

use mcdns_model::{ObjectKey, ResourceKind, check::shorten};

use super::field::FieldError;

/// Checks the namespace and the name of an object in a file.
pub(super) fn check_key(key: &ObjectKey, name: &str) -> Result<(), FieldError> {
    if !key.namespace.is_empty() {
        check_namespace("metadata.namespace", &key.namespace)?;
    }
    if key.kind.as_str() == ResourceKind::Service.as_str() {
        check("metadata.name", name, "the name of a Service", false)
    } else {
        check_name("metadata.name", name, "the name of an object")
    }
}

/// Checks the name of an object. `what` describes it in the error message, as in "the name of a record".
pub(super) fn check_name(field: &str, name: &str, what: &str) -> Result<(), FieldError> {
    check(field, name, what, true)
}

pub(super) fn check_namespace(field: &str, namespace: &str) -> Result<(), FieldError> {
    check(field, namespace, "a namespace", false)
}

/// Checks an RFC 1123 label or, with `dots`, a subdomain. Kubernetes limits only the total length of a subdomain.
fn check(field: &str, text: &str, what: &str, dots: bool) -> Result<(), FieldError> {
    let longest = if dots { 253 } else { 63 };
    let is_allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-';
    let is_label = |label: &str| !label.is_empty() && label.chars().all(is_allowed) && label.trim_matches('-') == label;
    let is_valid =
        |text: &str| text.len() <= longest && if dots { text.split('.').all(is_label) } else { is_label(text) };
    if is_valid(text) {
        return Ok(());
    }
    let corrected = text.trim().trim_matches('.').to_ascii_lowercase().replace(['_', ' '], "-");
    let help = if is_valid(&corrected) {
        format!("did you mean `{corrected}`?")
    } else {
        let others = if dots { "digits, dots" } else { "digits" };
        format!("write at most {longest} lower-case letters, {others} and inner hyphens")
    };
    Err(FieldError::invalid(field, format!("`{}` cannot be {what}", shorten(text))).help(help))
}
