//! Prepares untrusted text for messages: field values of objects, responses of servers and errors of libraries. Also
//! suggests corrections for misspelt names.

use std::{borrow::Cow, error::Error, fmt, io, iter};

/// The maximum length of a value that a message quotes, in characters.
const LONGEST_VALUE: usize = 120;

/// The maximum length of a server's response or a library's error that a message quotes, in characters.
const LONGEST_ERROR: usize = 600;

/// The prefixes that kube, hyper and the AWS SDK put before the cause of a failed request. They only name layers of the
/// client.
const CLIENT_LAYERS: [&str; 7] = [
    "ServiceError: ",
    "client error (Connect): ",
    "client error (SendRequest): ",
    "tcp connect error: ",
    "dispatch failure: io error: ",
    "dispatch failure: other: ",
    "dispatch failure: ",
];

/// The error of a timer of tokio, and the words that replace it.
const TIMEOUT: (&str, &str) = ("deadline has elapsed", "timed out");

/// A rustls error that has no readable message, and the message that replaces it. Go clients such as kubectl accept
/// these certificates.
const CA_AS_SERVER: (&str, &str) = (
    "Other(OtherError(CaUsedAsEndEntity))",
    "it is a CA certificate (basicConstraints CA:TRUE), which cannot identify a server; give the server a certificate \
     with CA:FALSE, which that CA can sign",
);

/// Displays text on one line, with control and invisible characters escaped. Text from objects and files must not be
/// able to end a line, reorder it or control a terminal.
#[derive(Debug, Clone, Copy)]
pub struct OneLine<'a>(pub &'a str);

impl fmt::Display for OneLine<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for part in self.0.split_inclusive(is_unprintable) {
            match part.chars().next_back().filter(|last| is_unprintable(*last)) {
                Some(last) => write!(f, "{}{}", &part[..part.len() - last.len_utf8()], last.escape_default())?,
                None => f.write_str(part)?,
            }
        }
        Ok(())
    }
}

fn is_unprintable(character: char) -> bool {
    character.is_control() || is_invisible(character)
}

/// C1 controls, line separators, and the format characters that hide or reorder text (Unicode UAX #9).
pub fn is_invisible(character: char) -> bool {
    matches!(
        u32::from(character),
        0x7f..=0x9f | 0xad | 0x61c | 0x180e | 0x200b..=0x200f | 0x2028..=0x202e | 0x2060..=0x206f | 0xfeff | 0xfff9..=0xfffb | 0xe_0000..=0xe_007f
    )
}

/// Escapes the invisible characters of finished output. Its lines and colours stay, and JSON keeps its value.
pub fn escape_invisible(text: &str) -> Cow<'_, str> {
    if !text.contains(is_invisible) {
        return text.into();
    }
    let mut escaped = String::new();
    for character in text.chars() {
        if is_invisible(character) {
            escaped.extend(character.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            escaped.push(character);
        }
    }
    escaped.into()
}

/// Quotes an argument for a POSIX shell, unless it has only safe characters.
pub fn shell_word(argument: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "-_./:@=".contains(character);
    // Zsh expands a word that begins with `=`.
    if !argument.is_empty() && !argument.starts_with('=') && argument.chars().all(is_plain) {
        return argument.to_owned();
    }
    format!("'{}'", argument.replace('\'', r"'\''"))
}

/// Truncates a value from an object or a file, so that a message can quote it.
pub fn shorten(text: &str) -> String {
    cut(text, LONGEST_VALUE)
}

/// Puts a server's response or a library's error on one line, and truncates it so that a message can quote it.
pub fn said(text: &str) -> String {
    cut(&text.trim().replace(is_unprintable, " "), LONGEST_ERROR)
}

/// Formats an error with its chain of causes, and applies [`said`]. Many errors include the message of their cause,
/// which is then not repeated.
pub fn causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let more = cause.to_string();
        if !text.contains(&more) {
            text = if text.is_empty() { more } else { format!("{text}: {more}") };
        }
        next = cause.source();
    }
    if let Some(failure) = network_failure(error) {
        text = text.replace(&failure.to_string(), &failure.kind().to_string());
    }
    let text = text.replace(CA_AS_SERVER.0, CA_AS_SERVER.1).replace(TIMEOUT.0, TIMEOUT.1);
    said(&CLIENT_LAYERS.iter().fold(text, |text, layer| text.replace(layer, "")))
}

/// Finds the cause of a failed connection. Its kind, such as `connection refused`, says as much as its error number.
fn network_failure(error: &dyn Error) -> Option<&io::Error> {
    use io::ErrorKind::{ConnectionRefused, ConnectionReset, HostUnreachable, NetworkUnreachable, TimedOut};
    let chain = iter::successors(error.source(), |&cause| cause.source());
    chain.filter_map(|cause| cause.downcast_ref::<io::Error>()).find(|cause| {
        cause.raw_os_error().is_some()
            && matches!(
                cause.kind(),
                ConnectionRefused | ConnectionReset | HostUnreachable | NetworkUnreachable | TimedOut
            )
    })
}

fn cut(text: &str, longest: usize) -> String {
    match text.char_indices().nth(longest) {
        None => text.to_owned(),
        Some((at, _)) => format!("{}…", &text[..at]),
    }
}

/// Returns the known name that is most similar to a misspelt one, if any is similar enough.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let likeness = |candidate: &str| strsim::jaro_winkler(&word.to_ascii_lowercase(), &candidate.to_ascii_lowercase());
    let best = known.into_iter().map(|candidate| (likeness(candidate), candidate));
    // 0.75 keeps `listen` for `listener` and `lisen`, and drops `log` for `zones`.
    best.filter(|(likeness, _)| *likeness > 0.75)
        .max_by(|(left, _), (right, _)| left.total_cmp(right))
        .map(|(_, candidate)| candidate)
}

/// Returns the help for an unknown name. It suggests the most similar known name, or else lists all as
/// `known KINDS: …`.
pub fn suggestion<'a>(word: &str, known: impl IntoIterator<Item = &'a str>, kinds: &str) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    match nearest(word, known.iter().copied()) {
        Some(nearest) => format!("did you mean `{nearest}`?"),
        None => format!("known {kinds}: {}", known.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{words}")]
    struct Wrapped {
        words: &'static str,
        source: io::Error,
    }

    fn wrapped(words: &'static str) -> Wrapped {
        Wrapped { words, source: io::Error::other("the disc\nis full") }
    }

    #[test]
    fn a_cause_is_told_once() {
        assert_eq!(causes(&wrapped("no file")), "no file: the disc is full");
        assert_eq!(causes(&wrapped("no file, the disc\nis full")), "no file, the disc is full");
        assert_eq!(causes(&wrapped("")), "the disc is full");
        assert_eq!(causes(&wrapped("ServiceError: client error (Connect)")), "the disc is full");
    }

    #[test]
    fn characters_that_hide_or_reorder_text_are_escaped() {
        let text = "ä\u{202e}b\u{2028}\u{e0041}\n";
        assert_eq!(OneLine(text).to_string(), r"ä\u{202e}b\u{2028}\u{e0041}\n");
        assert_eq!(escape_invisible(text), "ä\\u202eb\\u2028\\udb40\\udc41\n");
        assert_eq!(said("a\u{2066}b"), "a b");
    }

    #[test]
    fn what_is_too_long_is_cut_between_characters() {
        assert_eq!(shorten(&"ä".repeat(120)), "ä".repeat(120));
        assert_eq!(shorten(&"ä".repeat(121)), format!("{}…", "ä".repeat(120)));
        assert_eq!(said(&"ä".repeat(900)).chars().count(), 601);
    }

    #[test]
    fn the_nearest_word_is_offered_only_when_it_is_near() {
        let known = ["listen", "zones", "advertise", "log"];
        assert_eq!(nearest("listener", known), Some("listen"));
        assert_eq!(nearest("Zone", known), Some("zones"));
        assert_eq!(nearest("advertised", known), Some("advertise"));
        assert_eq!(nearest("kubeconfig", known), None);
    }
}
