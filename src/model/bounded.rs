//! Reads small inputs, such as settings and credentials, with a size limit. Callers open the files.

use std::io::{self, ErrorKind, Read};

use crate::{text::decode, units::ByteSize};

/// Size limit of a file with a password or a secret key, in bytes.
pub const SECRET_LIMIT: u64 = 64 << 10;
/// Size limit of a PEM file, in bytes. A bundle of all public certificate authorities has about 250 KiB.
pub(crate) const PEM_LIMIT: u64 = 4 << 20;

/// Reads and [decodes](decode) at most `limit` bytes. Errors never quote the content.
pub fn text(input: impl Read, limit: u64) -> io::Result<String> {
    Ok(decode(&bytes(input, limit)?)?.into_owned())
}

/// Reads a PEM file.
pub fn pem(input: impl Read) -> io::Result<Vec<u8>> {
    text(input, PEM_LIMIT).map(String::into_bytes)
}

fn bytes(input: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take(limit.saturating_add(1)).read_to_end(&mut bytes)? as u64 > limit {
        return Err(io::Error::new(ErrorKind::FileTooLarge, format!("it is larger than {}", ByteSize(limit))));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_inclusive_and_ends_endless_input() {
        assert_eq!(text(&b"four"[..], 4).expect("text"), "four");
        assert_eq!(text(io::repeat(b'a'), 1024).expect_err("too large").to_string(), "it is larger than 1KiB");
    }

    #[test]
    fn pem_is_decoded_unless_it_has_text_in_another_encoding() {
        assert_eq!(pem(&b"\xff\xfe-\0-\0"[..]).expect("PEM"), b"--");
        let error = pem(&b"M\xfcller\n--"[..]).expect_err("Latin-1").to_string();
        assert!(error.starts_with("line 1: ") && error.ends_with("save the file as UTF-8"), "{error}");
    }
}
