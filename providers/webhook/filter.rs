//! The domain filter of external-dns: the names that a webhook provider accepts. The provider returns it from `GET /`,
//! which the protocol calls the negotiation.
//!
//! An entry `example.org` matches that name and everything below it, `.example.org` only what is below. Exclusions take
//! precedence. A filter has either lists or regular expressions, which match anywhere in the name.

use mcdns_dns::OwnerName;
use mcdns_model::check::shorten;
use regex::Regex;
use serde::Deserialize;
use serde_json::{Map, Value};

/// Largest number of entries that is accepted from a provider.
const MAX_ENTRIES: usize = 100_000;

/// The names that a provider accepts.
#[derive(Debug, Clone)]
pub(crate) enum Filter {
    /// By suffix.
    Names {
        /// Names to accept; all if empty.
        include: Vec<Suffix>,
        /// Names to exclude.
        exclude: Vec<Suffix>,
    },
    /// By regular expression.
    Regex {
        /// Names to accept; all if none.
        include: Option<Regex>,
        /// Names to exclude.
        exclude: Option<Regex>,
    },
}

/// One entry of a list.
#[derive(Debug, Clone)]
pub(crate) struct Suffix {
    name: OwnerName,
    below_only: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct RawFilter {
    include: Option<Vec<String>>,
    exclude: Option<Vec<String>>,
    regex_include: Option<String>,
    regex_exclude: Option<String>,
}

impl Filter {
    /// Reads the body of the negotiation.
    pub(crate) fn parse(body: &[u8]) -> Result<Self, String> {
        // Parse a map first to reject a JSON array, which serde would accept for a struct.
        let raw: Option<Map<String, Value>> = serde_json::from_slice(body).map_err(|error| error.to_string())?;
        let raw = Value::Object(raw.unwrap_or_default());
        let raw: RawFilter = serde_json::from_value(raw).map_err(|error| error.to_string())?;
        let lists = raw.include.is_some() || raw.exclude.is_some();
        let expression = |text: Option<String>| {
            let text = text.filter(|text| !text.is_empty());
            text.map(|text| Regex::new(&text).map_err(|error| error.to_string())).transpose()
        };
        let (include, exclude) = (expression(raw.regex_include)?, expression(raw.regex_exclude)?);
        if include.is_some() || exclude.is_some() {
            if lists {
                return Err("a domain filter with both lists and regular expressions".to_owned());
            }
            return Ok(Self::Regex { include, exclude });
        }
        let (include, exclude) = (raw.include.unwrap_or_default(), raw.exclude.unwrap_or_default());
        if include.len() + exclude.len() > MAX_ENTRIES {
            return Err(format!("a domain filter of more than {MAX_ENTRIES} entries"));
        }
        let entries = |list: Vec<String>| -> Result<Vec<Suffix>, String> {
            list.iter().map(|text| text.trim()).filter(|text| !text.is_empty()).map(Suffix::parse).collect()
        };
        Ok(Self::Names { include: entries(include)?, exclude: entries(exclude)? })
    }

    /// True if the provider accepts this name.
    pub(crate) fn matches(&self, owner: &OwnerName) -> bool {
        match self {
            Self::Names { include, exclude } => {
                let among = |entries: &[Suffix]| entries.iter().any(|entry| entry.matches(owner));
                (include.is_empty() || among(include)) && !among(exclude)
            }
            Self::Regex { include, exclude } => {
                let text = owner.to_string();
                let hit = |expression: &Option<Regex>| expression.as_ref().map(|one| one.is_match(&text));
                hit(exclude) != Some(true) && hit(include) != Some(false)
            }
        }
    }

    /// True if the provider may accept names of this zone; always true for regular expressions.
    pub(crate) fn may_match_in(&self, apex: &OwnerName) -> bool {
        match self {
            Self::Names { include, exclude } => {
                let open = |entry: &Suffix| apex.is_at_or_below(&entry.name) || entry.name.is_below(apex);
                let closed = |entry: &Suffix| {
                    if entry.below_only { apex.is_below(&entry.name) } else { apex.is_at_or_below(&entry.name) }
                };
                (include.is_empty() || include.iter().any(open)) && !exclude.iter().any(closed)
            }
            Self::Regex { .. } => true,
        }
    }

    /// A description of the filter.
    pub(crate) fn description(&self) -> String {
        let list = |entries: &[Suffix]| entries.iter().take(10).map(Suffix::text).collect::<Vec<_>>().join(", ");
        match self {
            Self::Names { include, exclude } if include.is_empty() && exclude.is_empty() => {
                "it accepts all names".to_owned()
            }
            Self::Names { include, exclude } if exclude.is_empty() => format!("it accepts {}", list(include)),
            Self::Names { include, exclude } if include.is_empty() => format!("it accepts all but {}", list(exclude)),
            Self::Names { include, exclude } => format!("it accepts {}, but not {}", list(include), list(exclude)),
            Self::Regex { .. } => "it accepts names that match its regular expressions".to_owned(),
        }
    }
}

impl Suffix {
    fn parse(text: &str) -> Result<Self, String> {
        let plain = text.trim().trim_end_matches('.');
        let below_only = plain.starts_with('.');
        let wrong = |why: String| format!("`{}` in the domain filter: {why}", shorten(text));
        let plain = plain.trim_start_matches('.');
        // external-dns 0.18 and later send internationalized names in Unicode.
        let name = if plain.is_ascii() { Ok(plain.to_owned()) } else { idna::domain_to_ascii(plain) };
        let name = name.map_err(|error| wrong(error.to_string()))?;
        let name = OwnerName::parse(&name).map_err(|error| wrong(error.to_string()))?;
        Ok(Self { name, below_only })
    }

    fn matches(&self, owner: &OwnerName) -> bool {
        if self.below_only { owner.is_below(&self.name) } else { owner.is_at_or_below(&self.name) }
    }

    fn text(&self) -> String {
        format!("{}{}", if self.below_only { "." } else { "" }, self.name)
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case::everything("{}", "example.org", true)]
    #[case::null("null", "example.org", true)]
    #[case::itself(r#"{"include":["example.org"]}"#, "example.org", true)]
    #[case::below(r#"{"include":["Example.org."]}"#, "a.b.example.org", true)]
    #[case::label_boundary(r#"{"include":["example.org"]}"#, "anexample.org", false)]
    #[case::international(r#"{"include":["m\u00fcnchen.example"]}"#, "www.xn--mnchen-3ya.example", true)]
    #[case::below_only(r#"{"include":[".example.org"]}"#, "example.org", false)]
    #[case::below_only_below(r#"{"include":[".example.org"]}"#, "test.example.org", true)]
    #[case::above(r#"{"include":["baz.foo.org"]}"#, "foo.org", false)]
    #[case::blank_entries(r#"{"include":[""," "]}"#, "foo.org", true)]
    #[case::excluded(r#"{"include":["example.org"],"exclude":["api.example.org"]}"#, "foo.api.example.org", false)]
    #[case::not_excluded(r#"{"include":["example.org"],"exclude":["api.example.org"]}"#, "dev-api.example.org", true)]
    #[case::all_but(r#"{"exclude":["api.example.org"]}"#, "example.com", true)]
    #[case::regex(r#"{"regexInclude":"\\.org$"}"#, "foo.bar.org", true)]
    #[case::regex_not(r#"{"regexInclude":"\\.org$"}"#, "example.com", false)]
    #[case::regex_excluded(
        r#"{"regexInclude":"(?:foo|bar)\\.org$","regexExclude":"^example\\."}"#,
        "example.foo.org",
        false
    )]
    #[case::regex_all_but(r#"{"regexExclude":"^excluded\\."}"#, "allowed.example.com", true)]
    fn names_match_as_in_external_dns(#[case] body: &str, #[case] name: &str, #[case] matches: bool) {
        let filter = Filter::parse(body.as_bytes()).expect("a filter");
        assert_eq!(filter.matches(&OwnerName::parse(name).expect("a name")), matches);
    }

    #[rstest]
    #[case::all("{}", true)]
    #[case::itself(r#"{"include":["example.org"]}"#, true)]
    #[case::part_of_it(r#"{"include":["sub.example.org"]}"#, true)]
    #[case::above(r#"{"include":["org"]}"#, true)]
    #[case::unrelated(r#"{"include":["example.com"]}"#, false)]
    #[case::excluded(r#"{"exclude":["org"]}"#, false)]
    #[case::partly_excluded(r#"{"exclude":["sub.example.org"]}"#, true)]
    fn a_zone_matches_if_any_of_its_names_can(#[case] body: &str, #[case] expected: bool) {
        let filter = Filter::parse(body.as_bytes()).expect("a filter");
        assert_eq!(filter.may_match_in(&OwnerName::parse("example.org").expect("a name")), expected);
    }

    #[rstest]
    #[case("[]")]
    #[case("")]
    #[case(r#"{"include":"example.org"}"#)]
    #[case(r#"{"include":["a"],"regexInclude":"b"}"#)]
    #[case(r#"{"regexInclude":"("}"#)]
    fn invalid_filters_are_rejected(#[case] body: &str) {
        assert!(Filter::parse(body.as_bytes()).is_err());
    }
}
