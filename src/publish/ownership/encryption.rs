//! Encrypts the values of ownership records in the format of external-dns. An ownership record is a TXT record that
//! says which writer owns a record set.
//!
//! ```text
//!   text ─ gzip ─ AES-256-GCM(key, nonce of 12 octets, no additional data) ─► nonce ‖ ciphertext ‖ tag ─ base64
//! ```
//!
//! Implementations of gzip differ in their output, so encrypted values are not reproducible, but any implementation can
//! decrypt them.

use std::{
    fmt,
    io::{Read, Write},
};

use data_encoding::BASE64;
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    rand::{SecureRandom, SystemRandom},
};
use thiserror::Error;

/// The key length in octets.
const KEY_LEN: usize = 32;
/// The length of an AES-GCM tag in octets.
const TAG_LEN: usize = 16;
/// The limit on decompressed octets, against decompression bombs. It allows sixteen character-strings of full length.
const MAX_TEXT: u64 = 4096;

/// An encryption key for ownership records. `Debug` does not show the key.
pub struct Seal(LessSafeKey);

/// An error in parsing a key or encrypting a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum SealError {
    /// Not 32 octets, neither directly nor as standard base64.
    #[error("the key must be 32 characters, or standard base64 of 32 octets")]
    BadKey,
    /// The random number generator failed.
    #[error("no random numbers")]
    NoRandom,
}

impl Seal {
    /// Parses a key as external-dns does (`--txt-encrypt-aes-key`): 32 characters, or standard base64 (`+` and `/`,
    /// with padding) of 32 octets.
    pub fn parse(text: &str) -> Result<Self, SealError> {
        let octets = if text.len() == KEY_LEN {
            text.as_bytes().to_vec()
        } else {
            BASE64.decode(text.as_bytes()).map_err(|_| SealError::BadKey)?
        };
        let key = UnboundKey::new(&AES_256_GCM, &octets).map_err(|_| SealError::BadKey)?;
        Ok(Self(LessSafeKey::new(key)))
    }

    /// Encrypts a text, with a fresh nonce.
    pub fn seal(&self, text: &str) -> Result<String, SealError> {
        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce).map_err(|_| SealError::NoRandom)?;
        let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
        // Writing to memory does not fail.
        let _ = encoder.write_all(text.as_bytes());
        let mut sealed = encoder.finish().unwrap_or_default();
        let unique_nonce = Nonce::assume_unique_for_key(nonce);
        self.0.seal_in_place_append_tag(unique_nonce, Aad::empty(), &mut sealed).map_err(|_| SealError::NoRandom)?;
        Ok(BASE64.encode(&[&nonce[..], &sealed].concat()))
    }

    /// Decrypts a value, with or without quotes; `None` if it was not encrypted with this key.
    pub fn open(&self, sealed: &str) -> Option<String> {
        let octets = decoded(sealed)?;
        let (nonce, rest) = octets.split_at_checked(NONCE_LEN)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).ok()?;
        let mut rest = rest.to_vec();
        let compressed = self.0.open_in_place(nonce, Aad::empty(), &mut rest).ok()?;
        let mut text = String::new();
        GzDecoder::new(&*compressed).take(MAX_TEXT).read_to_string(&mut text).ok()?;
        Some(text)
    }
}

/// Whether a value may be encrypted: it is base64, and longer than a nonce and a tag.
pub(super) fn looks_encrypted(text: &str) -> bool {
    decoded(text).is_some_and(|octets| octets.len() > NONCE_LEN + TAG_LEN)
}

fn decoded(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text.trim_matches('"').as_bytes()).ok()
}

impl fmt::Debug for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Seal(…)")
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    const TEXT_KEY: &str = "0123456789abcdef0123456789abcdef";

    #[rstest]
    #[case::owner_alone(
        "AAECAwQFBgcICQoLMm6zfNkY0qyqI7v2XAX9TapHtsqRlD2m6pd3ZfXsh1L8Td753lKyBkgDXMjMO2csxc2f8Qiwaj0pQzSx47EM8BAwZDE2TnS9Mg14NOkrm3lRDzInQw==",
        "heritage=external-dns,external-dns/owner=cluster-a"
    )]
    #[case::with_resource(
        "Dw4NDAsKCQgHBgUEMcDMhU6kz7eyX76cTfQ3/MKNFH7hS/+yOl3VD2hU6wTbrxyS9UdrwZ2RVl9fb1veiIHIvEpJu+ydttVOCBd4FKczeZGc3vi1OLG0UleTImMIaUl68Mah49zS5DS5uRZqdYBiCuYhVhpH",
        "heritage=external-dns,external-dns/owner=cluster-b,external-dns/resource=crd/dns/web"
    )]
    fn values_from_external_dns_are_decrypted(#[case] sealed: &str, #[case] text: &str) {
        let seal = Seal::parse(TEXT_KEY).expect("a key");
        assert_eq!(seal.open(sealed).as_deref(), Some(text));
        assert_eq!(seal.open(&format!("\"{sealed}\"")).as_deref(), Some(text), "quotes around it change nothing");
        let other = Seal::parse("ffffffffffffffffffffffffffffffff").expect("a key");
        assert_eq!(other.open(sealed), None, "another key cannot decrypt it");
        assert!(looks_encrypted(sealed));
    }

    #[test]
    fn encryption_round_trips_with_a_fresh_nonce() {
        let seal = Seal::parse(TEXT_KEY).expect("a key");
        let text = "heritage=external-dns,external-dns/owner=prod";
        let (one, two) = (seal.seal(text).expect("sealed"), seal.seal(text).expect("sealed"));
        assert_ne!(one, two);
        assert_eq!(seal.open(&one).as_deref(), Some(text));
        assert_eq!(seal.open(&two).as_deref(), Some(text));
    }

    #[rstest]
    #[case::text("0123456789abcdef0123456789abcdef", true)]
    #[case::base64("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", true)]
    #[case::too_short("0123456789abcdef", false)]
    #[case::url_safe("-_ECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", false)]
    #[case::nothing("", false)]
    fn keys_have_32_octets(#[case] text: &str, #[case] is_valid: bool) {
        assert_eq!(Seal::parse(text).is_ok(), is_valid);
    }
}
