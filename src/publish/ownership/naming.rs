//! Encodes and decodes the names of ownership records (`mark` in the code), with the prefixes, suffixes and templates
//! of external-dns.
//!
//! An ownership record is a TXT record that says which writer owns a record set, such as `_owner-a.www.example.com` for
//! the A records of `www.example.com`. It is *orphaned* if that set no longer exists.
//!
//! Everything here is text in presentation format without the final dot, because an affix may be part of a label.

use mcdns_dns::RecordType;
use thiserror::Error;

/// The placeholder for the record type in a prefix or suffix.
const TEMPLATE: &str = "%{record_type}";

/// The record types that external-dns encodes in ownership record names, in the order in which they are tried.
pub const KNOWN_TYPES: [RecordType; 10] = [
    RecordType::A,
    RecordType::AAAA,
    RecordType::CNAME,
    RecordType::NS,
    RecordType::MX,
    RecordType::PTR,
    RecordType::SRV,
    RecordType(35),
    RecordType::TXT,
    RecordType::DNAME,
];

/// The types that mcdns writes ownership records for: [`KNOWN_TYPES`], then CAA, DS, SPF, SSHFP, TLSA, SVCB and HTTPS.
pub fn ownable_types() -> impl Iterator<Item = RecordType> {
    KNOWN_TYPES.into_iter().chain([257, 43, 99, 44, 52, 64, 65].map(RecordType))
}

/// How ownership records are named.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Naming {
    prefix: String,
    suffix: String,
    wildcard: Option<String>,
}

/// Settings that do not give valid names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NamingError {
    /// Both a prefix and a suffix are set, which external-dns also rejects.
    #[error("a prefix and a suffix cannot be used together")]
    BothAffixes,
}

impl Naming {
    /// Uses this prefix or suffix. `wildcard` replaces a leading `*` label. All three are converted to lower case.
    pub fn new(prefix: &str, suffix: &str, wildcard: Option<&str>) -> Result<Self, NamingError> {
        if !prefix.is_empty() && !suffix.is_empty() {
            return Err(NamingError::BothAffixes);
        }
        let wildcard = wildcard.filter(|text| !text.is_empty()).map(str::to_lowercase);
        Ok(Self { prefix: prefix.to_lowercase(), suffix: suffix.to_lowercase(), wildcard })
    }

    /// The default format, which adds a leading label and works for every name: `_owner-a.www.example.com`.
    pub(crate) fn own_label() -> Self {
        Self { prefix: format!("_owner-{TEMPLATE}."), suffix: String::new(), wildcard: Some("_wildcard".to_owned()) }
    }

    /// The name of the ownership record of a record of this type (external-dns since 0.12).
    pub fn encode(&self, name: &str, record_type: RecordType) -> String {
        let kind = record_type.to_string().to_lowercase();
        let (first, rest) = self.split(name);
        let first = if self.has_template() { first.into_owned() } else { format!("{kind}-{first}") };
        let expand = |affix: &str| affix.replace(TEMPLATE, &kind);
        joined(&expand(&self.prefix), &first, &expand(&self.suffix), rest)
    }

    /// The name of the ownership record before external-dns 0.12, which is the same for all types.
    pub(crate) fn encode_old(&self, name: &str) -> String {
        let (first, rest) = self.split(name);
        joined(&without_template(&self.prefix), &first, &without_template(&self.suffix), rest)
    }

    /// The name and type that an ownership record is for; no type if its name has the old format. `None` if this is not
    /// the name of an ownership record. The wildcard replacement becomes `*` again.
    ///
    /// Names can be ambiguous: `a-team` covers the A record of `team` in the new format, and `a-team` in the old one.
    /// The new format takes precedence, so use this only for orphaned ownership records.
    pub fn decode(&self, mark: &str) -> Option<(String, Option<RecordType>)> {
        let mark = mark.to_lowercase();
        let (name, record_type) =
            if self.suffix.is_empty() { self.decode_prefix(&mark)? } else { self.decode_suffix(&mark)? };
        Some((self.restore_wildcard(name), record_type))
    }

    fn decode_prefix(&self, mark: &str) -> Option<(String, Option<RecordType>)> {
        if self.has_template() {
            for record_type in ownable_types() {
                let prefix = self.prefix.replace(TEMPLATE, &record_type.to_string().to_lowercase());
                if let Some(name) = mark.strip_prefix(&prefix).filter(|name| !name.is_empty()) {
                    return Some((name.to_owned(), Some(record_type)));
                }
            }
        }
        split_type_prefix(mark.strip_prefix(&without_template(&self.prefix))?)
    }

    fn decode_suffix(&self, mark: &str) -> Option<(String, Option<RecordType>)> {
        let labels = 1 + self.suffix.matches('.').count();
        let end = mark.match_indices('.').map(|(at, _)| at).chain([mark.len()]).nth(labels - 1)?;
        let (head, rest) = mark.split_at(end);
        if self.has_template() {
            for record_type in ownable_types() {
                let suffix = self.suffix.replace(TEMPLATE, &record_type.to_string().to_lowercase());
                if let Some(first) = head.strip_suffix(&suffix).filter(|first| !first.is_empty()) {
                    return Some((format!("{first}{rest}"), Some(record_type)));
                }
            }
        }
        let first = head.strip_suffix(&without_template(&self.suffix)).filter(|first| !first.is_empty())?;
        let (name, record_type) = split_type_prefix(first)?;
        Some((format!("{name}{rest}"), record_type))
    }

    fn has_template(&self) -> bool {
        self.prefix.contains(TEMPLATE) || self.suffix.contains(TEMPLATE)
    }

    /// Splits off the first label, and applies the wildcard replacement to it.
    fn split<'a>(&'a self, name: &'a str) -> (std::borrow::Cow<'a, str>, Option<&'a str>) {
        let (first, rest) = match name.split_once('.') {
            Some((first, rest)) => (first, Some(rest)),
            None => (name, None),
        };
        match &self.wildcard {
            Some(wildcard) if first == "*" => (wildcard.into(), rest),
            _ => (first.into(), rest),
        }
    }

    fn restore_wildcard(&self, name: String) -> String {
        let rest = self.wildcard.as_ref().and_then(|wildcard| name.strip_prefix(wildcard.as_str()));
        match rest.filter(|rest| rest.starts_with('.')) {
            Some(rest) => format!("*{rest}"),
            None => name,
        }
    }
}

fn joined(prefix: &str, first: &str, suffix: &str, rest: Option<&str>) -> String {
    match rest {
        Some(rest) => format!("{prefix}{first}{suffix}.{rest}"),
        None => format!("{prefix}{first}{suffix}"),
    }
}

fn without_template(affix: &str) -> String {
    affix.replace(TEMPLATE, "")
}

/// Splits `cname-www` into `www` and CNAME. A name in the old format, such as `www`, has no type.
fn split_type_prefix(text: &str) -> Option<(String, Option<RecordType>)> {
    if text.is_empty() {
        return None;
    }
    if let Some((kind, name)) = text.split_once('-') {
        let known = KNOWN_TYPES.iter().find(|known| known.to_string().to_lowercase() == kind);
        if let (Some(known), false) = (known, name.is_empty()) {
            return Some((name.to_owned(), Some(*known)));
        }
    }
    Some((text.to_owned(), None))
}

#[cfg(test)]
mod tests;
