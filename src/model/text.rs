//! Decodes text files in the encodings that editors and shells write.

use std::{borrow::Cow, str::Utf8Error};

use thiserror::Error;

/// The byte order mark in UTF-8.
const MARK: &[u8] = b"\xef\xbb\xbf";

/// Why a file is not text.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("the text is not valid {encoding}")]
pub struct DecodeError {
    /// The encoding that the file was read in.
    pub encoding: &'static str,
    /// Line of the first invalid character, from 1.
    pub line: u32,
}

/// Decodes UTF-8, UTF-16 or UTF-32, as [`transcode`] does.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    let invalid = |bytes: &[u8], invalid: Utf8Error| error("UTF-8", &bytes[..invalid.valid_up_to()]);
    match transcode(bytes)? {
        Cow::Borrowed(bytes) => str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| invalid(bytes, error)),
        Cow::Owned(bytes) => {
            String::from_utf8(bytes).map(Cow::Owned).map_err(|error| invalid(error.as_bytes(), error.utf8_error()))
        }
    }
}

/// Converts UTF-16 and UTF-32 to UTF-8. Other octets pass unchecked, for formats that allow Latin-1.
///
/// Byte order marks at the start of a line (concatenated files have several) and a final Ctrl-Z are removed. In a text
/// without any LF, each CR becomes an LF.
pub fn transcode(bytes: &[u8]) -> Result<Cow<'_, [u8]>, DecodeError> {
    // Without a byte order mark, a first character in ASCII shows the encoding (YAML 1.2, section 5.2).
    let text = match bytes {
        [0xff, 0xfe, 0, 0, ..] | [1..=0x7f, 0, 0, 0, ..] => utf32(bytes, u32::from_le_bytes)?,
        [0, 0, 0xfe, 0xff, ..] | [0, 0, 0, 1..=0x7f, ..] => utf32(bytes, u32::from_be_bytes)?,
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(bytes, u16::from_be_bytes)?,
        _ => return Ok(normalise(bytes)),
    };
    Ok(Cow::Owned(normalise(text.as_bytes()).into_owned()))
}

fn normalise(text: &[u8]) -> Cow<'_, [u8]> {
    let text = without_marks(text.strip_suffix(b"\x1a").unwrap_or(text));
    if !text.contains(&b'\n') && text.contains(&b'\r') {
        return text.iter().map(|&byte| if byte == b'\r' { b'\n' } else { byte }).collect();
    }
    let lines = || text.split_inclusive(|byte| *byte == b'\n');
    if text.contains(&MARK[0]) && lines().any(|line| line.starts_with(MARK)) {
        return lines().flat_map(without_marks).copied().collect();
    }
    text.into()
}

fn without_marks(mut line: &[u8]) -> &[u8] {
    while let Some(rest) = line.strip_prefix(MARK) {
        line = rest;
    }
    line
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let (units, rest) = bytes.as_chunks();
    collect("UTF-16", char::decode_utf16(units.iter().copied().map(unit)).map(Result::ok), rest)
}

fn utf32(bytes: &[u8], unit: fn([u8; 4]) -> u32) -> Result<String, DecodeError> {
    let (units, rest) = bytes.as_chunks();
    collect("UTF-32", units.iter().copied().map(unit).map(char::from_u32), rest)
}

/// Joins characters, of which `None` is an invalid one; `rest` holds the octets of an incomplete last one.
fn collect(
    encoding: &'static str,
    characters: impl Iterator<Item = Option<char>>,
    rest: &[u8],
) -> Result<String, DecodeError> {
    let mut text = String::with_capacity(characters.size_hint().1.unwrap_or_default());
    for character in characters {
        text.push(character.ok_or_else(|| error(encoding, text.as_bytes()))?);
    }
    if rest.is_empty() { Ok(text) } else { Err(error(encoding, text.as_bytes())) }
}

fn error(encoding: &'static str, valid: &[u8]) -> DecodeError {
    let line = valid.split(|byte| *byte == b'\n').count();
    DecodeError { encoding, line: line.try_into().unwrap_or(u32::MAX) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encodings(text: &str) -> [Vec<u8>; 5] {
        [
            text.into(),
            text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            text.chars().map(u32::from).flat_map(u32::to_le_bytes).collect(),
            text.chars().map(u32::from).flat_map(u32::to_be_bytes).collect(),
        ]
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        let plain = "a: ü\nb: 😀\n";
        for text in [plain, "\u{feff}a: ü\nb: 😀\n", "\u{feff}a: ü\n\u{feff}b: 😀\n\u{1a}", "a: ü\rb: 😀\r"] {
            for bytes in encodings(text) {
                assert_eq!(decode(&bytes).as_deref(), Ok(plain), "{bytes:x?}");
            }
        }
        for bytes in encodings("").into_iter().chain(encodings("\u{feff}")) {
            assert_eq!(decode(&bytes).as_deref(), Ok(""), "{bytes:x?}");
        }
        assert!(matches!(decode(b"\xef\xbb\xbfa\r\n"), Ok(Cow::Borrowed("a\r\n"))));
    }

    #[test]
    fn an_error_names_the_encoding_and_the_line() {
        let error = |bytes: &[u8]| decode(bytes).map(|_| ()).map_err(|error| (error.encoding, error.line));
        assert_eq!(error(b"a\nb\ncaf\xe9"), Err(("UTF-8", 3)));
        assert_eq!(error(b"\xff\xfea\0\n\0b"), Err(("UTF-16", 2)), "half a unit");
        assert_eq!(error(b"\xff\xfe\0\xd8a\0"), Err(("UTF-16", 1)), "half a surrogate pair");
        assert_eq!(error(b"a\0\0\0\0\0\x11\0"), Err(("UTF-32", 1)));
    }

    #[test]
    fn transcoding_keeps_latin_1() {
        assert_eq!(transcode(b"\xef\xbb\xbfcaf\xe9\n").as_deref(), Ok(&b"caf\xe9\n"[..]));
    }
}
