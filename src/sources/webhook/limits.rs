//! Limits on requests and on stored records, which together bound the memory of the external-dns webhook.

use mcdns_model::EndpointEntry;

use super::{MAX_NAMES, StoredNames};

/// Maximum number of endpoints in a request. An update has both the old and the new version of each.
pub(super) const MAX_ENDPOINTS: usize = 2 * MAX_NAMES;
/// Most JSON values in a request. A usual endpoint has nine.
const MAX_JSON_VALUES: usize = 10 * MAX_ENDPOINTS;
/// Limit for all stored records.
const MAX_TOTAL: Size = Size { values: 4 * MAX_NAMES, octets: 8 << 20 };
/// Limit for one name, which must fit a Kubernetes object and a line of the state directory's journal file.
const MAX_PER_NAME: Size = Size { values: 5000, octets: 256 << 10 };

/// Checks the number of endpoints and JSON values in a body without parsing it, because parsing can need a hundred
/// times the body's size in memory. `depth` is the nesting depth of the endpoints.
pub(super) fn check_request(body: &[u8], depth: usize) -> Result<(), String> {
    let (mut nesting, mut values, mut separators) = (0_usize, 0, 0);
    let mut rest = body;
    while let [octet, after @ ..] = rest {
        rest = after;
        match octet {
            b'"' => rest = after_string(rest),
            b'[' | b'{' => (nesting, values) = (nesting + 1, values + 1),
            b']' | b'}' => nesting = nesting.saturating_sub(1),
            b',' => (values, separators) = (values + 1, separators + usize::from(nesting == depth)),
            _ => {}
        }
        if separators >= MAX_ENDPOINTS {
            return Err(format!("the request has more than {MAX_ENDPOINTS} endpoints"));
        }
        if values > MAX_JSON_VALUES {
            return Err(format!("the request has more than {MAX_JSON_VALUES} JSON values"));
        }
    }
    Ok(())
}

/// Skips the rest of a JSON string, including its closing quote.
fn after_string(mut rest: &[u8]) -> &[u8] {
    loop {
        match rest {
            [b'"', after @ ..] => return after,
            [b'\\', _, after @ ..] | [_, after @ ..] => rest = after,
            [] => return rest,
        }
    }
}

/// Checks the records of one name.
pub(super) fn check_name(entries: &[EndpointEntry]) -> Result<(), String> {
    Size::of(entries).check(Size::default(), MAX_PER_NAME).map_err(|excess| format!("one name can have {excess}"))
}

/// Checks a new total of `count` names against the limit. A store that already exceeds it may keep its size.
pub(super) fn check_count(names: &StoredNames, count: usize) -> Result<(), String> {
    if count > MAX_NAMES.max(names.len()) {
        return Err(format!("no more than {MAX_NAMES} names can be stored, ownership records included"));
    }
    Ok(())
}

/// Checks the total size after a change. Records that already exceed a limit may remain, but may not grow.
pub(super) fn check_total(names: &StoredNames, changed: &StoredNames) -> Result<(), String> {
    let unchanged = names.iter().filter(|(owner, _)| !changed.contains_key(*owner));
    let after = || unchanged.clone().chain(changed).map(|(_, rrsets)| rrsets).filter(|rrsets| !rrsets.is_empty());
    check_count(names, after().count())?;
    let checked = Size::of(after().flatten()).check(Size::of(names.values().flatten()), MAX_TOTAL);
    checked.map_err(|excess| format!("all names together can have {excess}"))
}

#[derive(Debug, Clone, Copy, Default)]
struct Size {
    /// The number of targets, plus two for each provider-specific property.
    values: usize,
    /// The total length of all strings.
    octets: usize,
}

impl Size {
    fn of<'a>(entries: impl IntoIterator<Item = &'a EndpointEntry>) -> Self {
        entries.into_iter().fold(Self::default(), |size, EndpointEntry { rrset, routing }| {
            let properties = routing.properties.iter().flat_map(|(name, value)| [name, value]);
            let text: usize = rrset.targets.iter().chain(properties).map(String::len).sum();
            Self {
                values: size.values + rrset.targets.len() + 2 * routing.properties.len(),
                octets: size.octets + rrset.owner.len() + routing.set_identifier.len() + text,
            }
        })
    }

    fn check(self, before: Self, limit: Self) -> Result<(), String> {
        if self.values > limit.values.max(before.values) {
            Err(format!("no more than {} targets and properties", limit.values))
        } else if self.octets > limit.octets.max(before.octets) {
            Err(format!("no more than {} octets of text", limit.octets))
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use mcdns_dns::OwnerName;
    use mcdns_model::ForeignRrset;

    use super::*;

    fn names(range: std::ops::Range<usize>, targets: &[&str]) -> StoredNames {
        let rrset =
            ForeignRrset { targets: targets.iter().map(|&one| one.into()).collect(), ..ForeignRrset::default() };
        range.map(|number| (OwnerName::parse(&format!("n{number}")).unwrap(), vec![rrset.clone().into()])).collect()
    }

    #[test]
    fn requests_are_measured_by_structure_and_not_by_text() {
        let list = |element: &str, count| format!("[{}]", vec![element; count].join(",")).into_bytes();
        assert_eq!(check_request(&list(r#"{"a":"\",[","b":[]}"#, MAX_ENDPOINTS), 1), Ok(()));
        assert!(check_request(&list(r#""\\""#, MAX_ENDPOINTS + 1), 1).unwrap_err().contains("endpoints"));
        assert!(check_request(&list("0", MAX_JSON_VALUES + 1), 2).unwrap_err().contains("JSON values"));
    }

    #[test]
    fn stored_records_above_a_limit_may_change_but_not_grow() {
        let full = names(0..MAX_NAMES + 1, &["a"]);
        assert_eq!(check_total(&full, &names(0..1, &["b"])), Ok(()));
        assert!(check_total(&full, &names(MAX_NAMES..MAX_NAMES + 2, &["a"])).unwrap_err().contains("names can"));
        assert!(check_total(&StoredNames::new(), &names(0..201, &["a"; 1000])).unwrap_err().contains("targets"));
        assert!(
            check_total(&StoredNames::new(), &names(0..300, &[&"a".repeat(60_000)])).unwrap_err().contains("octets")
        );
    }
}
