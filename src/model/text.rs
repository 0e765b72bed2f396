//! Decodes text files: UTF-8, or UTF-16 with a byte order mark.

use std::{borrow::Cow, io};

use thiserror::Error;

/// Why a file is not text.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{fault}")]
pub struct DecodeError {
    fault: Fault,
    /// Line of the first invalid character, from 1.
    pub line: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
enum Fault {
    #[error("the text is neither UTF-8 nor UTF-16 with a byte order mark")]
    Encoding,
    #[error("the lines end with CR alone")]
    CarriageReturns,
    #[error("the text has a second byte order mark")]
    SecondMark,
    #[error("the text ends with Ctrl-Z")]
    ControlZ,
}

impl DecodeError {
    fn after(valid: &str, fault: Fault) -> Self {
        let line = valid.split('\n').count();
        Self { fault, line: line.try_into().unwrap_or(u32::MAX) }
    }

    /// How to repair the file.
    pub fn help(&self) -> &'static str {
        match self.fault {
            Fault::Encoding => "save the file as UTF-8",
            Fault::CarriageReturns => "save the file as UTF-8 with LF or CRLF line ends",
            Fault::SecondMark | Fault::ControlZ => "remove that invisible character, and save the file as UTF-8",
        }
    }
}

impl From<DecodeError> for io::Error {
    fn from(error: DecodeError) -> Self {
        Self::new(io::ErrorKind::InvalidData, format!("line {}: {error}; {}", error.line, error.help()))
    }
}

/// Decodes a file, without its byte order mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    let malformed = if is_malformed { text.find(char::REPLACEMENT_CHARACTER) } else { None };
    // UTF-32, and UTF-16 without a mark, can decode without an error, but then the text has NULs.
    if let Some(index) = malformed.or_else(|| text.find('\0')) {
        return Err(DecodeError::after(&text[..index], Fault::Encoding));
    }
    check_lines(&text)?;
    Ok(text)
}

/// Decodes a part of a file for a search. Invalid bytes become replacement characters.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    encoding_rs::UTF_8.decode(bytes).0
}

/// Refuses invisible characters that a parser would take for data. For example, a comment in a file with CR line ends
/// would hide the rest of the file.
pub fn check_lines(text: &str) -> Result<(), DecodeError> {
    let content = text.trim_end();
    if !content.contains('\n') && content.contains('\r') {
        return Err(DecodeError::after("", Fault::CarriageReturns));
    }
    let mut marks = text.match_indices('\u{feff}').map(|(index, _)| &text[..index]);
    if let Some(before) = marks.find(|before| before.is_empty() || before.ends_with('\n')) {
        return Err(DecodeError::after(before, Fault::SecondMark));
    }
    if content.ends_with('\u{1a}') {
        return Err(DecodeError::after(content, Fault::ControlZ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a: ü\r\nb: 😀\n";

    fn utf16(text: &str) -> [Vec<u8>; 2] {
        [u16::to_le_bytes, u16::to_be_bytes].map(|unit| text.encode_utf16().flat_map(unit).collect())
    }

    fn utf32(text: &str) -> [Vec<u8>; 2] {
        [u32::to_le_bytes, u32::to_be_bytes].map(|unit| text.chars().map(u32::from).flat_map(unit).collect())
    }

    fn fault(bytes: &[u8]) -> Option<(Fault, u32)> {
        decode(bytes).err().map(|error| (error.fault, error.line))
    }

    #[test]
    fn utf_8_and_marked_utf_16_give_the_same_text() {
        for text in [TEXT, "", "\u{fffd}", "secret\r"] {
            let marked = format!("\u{feff}{text}");
            let [little, big] = utf16(&marked);
            for bytes in [text.as_bytes(), marked.as_bytes(), little.as_slice(), big.as_slice()] {
                assert_eq!(decode(bytes).as_deref(), Ok(text), "{bytes:x?}");
            }
        }
        assert!(matches!(decode(b"\xef\xbb\xbfa\r\n"), Ok(Cow::Borrowed("a\r\n"))));
    }

    #[test]
    fn other_encodings_are_refused() {
        let wide = [utf16("a: b\n"), utf32("a: b\n"), utf32("\u{feff}a: b\n"), utf32("\u{feff}")];
        for bytes in wide.concat() {
            assert_eq!(fault(&bytes), Some((Fault::Encoding, 1)), "{bytes:x?}");
        }
        assert_eq!(fault(b"a\nb\ncaf\xe9"), Some((Fault::Encoding, 3)), "Latin-1");
        assert_eq!(fault(b"\xff\xfea\0\n\0b"), Some((Fault::Encoding, 2)), "half a unit");
        assert_eq!(fault(b"\xff\xfe\0\xd8a\0"), Some((Fault::Encoding, 1)), "half a surrogate pair");
    }

    #[test]
    fn invisible_characters_that_would_change_the_data_are_refused() {
        for (text, expected) in [
            ("# a\rb\r", (Fault::CarriageReturns, 1)),
            ("# a\rb\r\n", (Fault::CarriageReturns, 1)),
            ("\u{feff}\u{feff}a\n", (Fault::SecondMark, 1)),
            ("\u{feff}a\n\u{feff}b\n", (Fault::SecondMark, 2)),
            ("a\nb\u{1a}", (Fault::ControlZ, 2)),
        ] {
            assert_eq!(fault(text.as_bytes()), Some(expected), "{text:?}");
        }
    }
}
