//! Decodes text files in the encodings that editors and shells write.

use std::borrow::Cow;

use thiserror::Error;

/// Why a file is not text.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("the text is not valid {encoding}")]
#[non_exhaustive]
pub struct DecodeError {
    /// The encoding that the file was read in.
    pub encoding: &'static str,
    /// Line of the first invalid character, from 1.
    pub line: u32,
}

/// Decodes UTF-8 or UTF-16 and removes the byte order mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => utf8(rest),
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        // Without a mark, a first character in ASCII shows the byte order (YAML 1.2, section 5.2).
        [1..=0x7f, 0, ..] => utf16(bytes, u16::from_le_bytes),
        [0, 1..=0x7f, ..] => utf16(bytes, u16::from_be_bytes),
        _ => utf8(bytes),
    }
}

fn utf8(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    str::from_utf8(bytes).map(Cow::Borrowed).map_err(|invalid| error("UTF-8", &bytes[..invalid.valid_up_to()]))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'_, str>, DecodeError> {
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::with_capacity(pairs.len());
    for character in char::decode_utf16(pairs.iter().copied().map(unit)) {
        text.push(character.map_err(|_| error("UTF-16", text.as_bytes()))?);
    }
    if rest.is_empty() { Ok(Cow::Owned(text)) } else { Err(error("UTF-16", text.as_bytes())) }
}

fn error(encoding: &'static str, valid: &[u8]) -> DecodeError {
    let line = valid.split(|byte| *byte == b'\n').count();
    DecodeError { encoding, line: line.try_into().unwrap_or(u32::MAX) }
}
