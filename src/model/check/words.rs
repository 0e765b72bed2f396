//! Words of others in our messages: values of objects, answers of servers, errors of libraries.

use std::{error::Error, fmt};

/// Longest value that a message repeats, in characters.
const LONGEST_VALUE: usize = 120;

/// Longest words of a server or a library in a message, in characters.
const LONGEST_SPEECH: usize = 600;

/// Prints a text on one line, with its control characters escaped: what comes from objects and files must not end a
/// line or control a terminal.
#[derive(Debug, Clone, Copy)]
pub struct OneLine<'a>(pub &'a str);

impl fmt::Display for OneLine<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for part in self.0.split_inclusive(char::is_control) {
            match part.chars().next_back().filter(|last| last.is_control()) {
                Some(last) => write!(f, "{}{}", &part[..part.len() - last.len_utf8()], last.escape_default())?,
                None => f.write_str(part)?,
            }
        }
        Ok(())
    }
}

/// A value that somebody wrote into an object or a file, cut if it is too long to be repeated.
pub fn shorten(text: &str) -> String {
    cut(text, LONGEST_VALUE)
}

/// What a server or a library said, on one line, and cut if it is too long for a message.
pub fn said(text: &str) -> String {
    cut(&text.trim().replace(char::is_control, " "), LONGEST_SPEECH)
}

/// An error with its causes, as [`said`]. Many errors repeat their cause in their own words; it is not told twice.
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
    said(&text)
}

fn cut(text: &str, longest: usize) -> String {
    match text.char_indices().nth(longest) {
        None => text.to_owned(),
        Some((at, _)) => format!("{}…", &text[..at]),
    }
}

/// The known word that is most like a misspelt one, if any is.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let likeness = |candidate: &str| strsim::jaro_winkler(&word.to_ascii_lowercase(), &candidate.to_ascii_lowercase());
    let best = known.into_iter().map(|candidate| (likeness(candidate), candidate));
    // 0.75 keeps `listen` for `listener` and `lisen`, and drops `log` for `zones`.
    best.filter(|(likeness, _)| *likeness > 0.75)
        .max_by(|(left, _), (right, _)| left.total_cmp(right))
        .map(|(_, candidate)| candidate)
}

/// Help for a word that is none of the known ones: the one that was most likely meant, else `known KINDS: …` with all.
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
