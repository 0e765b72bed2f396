//! Hides credentials in text that is shown to people.

/// What is shown in place of a secret.
pub const HIDDEN: &str = "(hidden)";

/// Hides the user information and the query of each URL in a value or a message, and `user:password@` without a scheme.
///
/// The URLs need not be valid. A password may contain `/`, `@` or spaces, so everything up to the last `@` before the next
/// URL is hidden.
pub fn urls(text: &str) -> String {
    let mut parts = text.split("://");
    let mut shown = without_scheme(parts.next().unwrap_or_default());
    for part in parts {
        shown.push_str("://");
        let mut rest = part;
        if let Some(at) = part.rfind('@') {
            shown.push_str(HIDDEN);
            rest = &part[at..];
        }
        let (url, after) = rest.split_at(rest.find(is_delimiter).unwrap_or(rest.len()));
        match url.split_once('?') {
            // The `@` was part of the query.
            _ if part[..part.len() - rest.len()].split_once('?').is_some_and(|(_, query)| query.contains('=')) => {}
            Some((before, _)) => shown.extend([before, "?", HIDDEN]),
            None => shown.push_str(url),
        }
        shown.push_str(after);
    }
    shown
}

fn without_scheme(text: &str) -> String {
    let Some(at) = text.rfind('@') else { return text.to_owned() };
    let before = text[..at].trim_end_matches(|character| !is_delimiter(character));
    if text[before.len()..at].contains(':') { [before, HIDDEN, &text[at..]].concat() } else { text.to_owned() }
}

fn is_delimiter(character: char) -> bool {
    character.is_whitespace() || matches!(character, '`' | '"')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_hidden_and_hosts_stay() {
        for (text, shown) in [
            ("http://me:hush@etcd:2379", "http://(hidden)@etcd:2379"),
            ("https://token@etcd/path", "https://(hidden)@etcd/path"),
            ("http://me:h@u/s?h #ü,@etcd", "http://(hidden)@etcd"),
            (
                "http://a:hush@one, http://two, http://b:hush@three",
                "http://(hidden)@one, http://two, http://(hidden)@three",
            ),
            ("`me:hush@etcd:2379` is not valid", "`(hidden)@etcd:2379` is not valid"),
            ("`http://host/?token=hush` is not valid", "`http://host/?(hidden)` is not valid"),
            ("http://host/?user=me@example.com&token=hush", "http://(hidden)"),
        ] {
            assert_eq!(urls(text), shown);
            assert_eq!(urls(shown), shown);
        }
    }

    #[test]
    fn other_text_is_unchanged() {
        for text in ["", "admin@cluster", "did you mean `a`?", "http://[::1]:2379", "note: me@example.com", "://"] {
            assert_eq!(urls(text), text);
        }
    }
}
