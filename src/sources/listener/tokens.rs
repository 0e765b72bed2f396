//! Reads bearer tokens from a file, and checks Authorization headers against them.

use std::{fs::File, path::Path};

use http::HeaderValue;
use mcdns_model::bounded;
use sha2::{Digest as _, Sha256};

/// Minimum length of a token.
const MIN_TOKEN: usize = 16;

/// The tokens of a file: one per line, with comments after `#` at the start of a line.
#[derive(Debug, Clone, Default)]
pub struct Tokens(Vec<(HeaderValue, String)>);

impl Tokens {
    /// Reads a file with one token per line. An error is a phrase such as "has no token", for the caller to put after
    /// the file's name. It never quotes the file's content.
    pub fn read(path: &Path) -> Result<Self, String> {
        Self::read_lines(path, "", |line| (line, ""))
    }

    /// Like [`Tokens::read`], but the name of its holder may follow each token.
    pub fn read_named(path: &Path) -> Result<Self, String> {
        Self::read_lines(path, ", optionally followed by a space and a name", |line| {
            line.split_once(char::is_whitespace).unwrap_or((line, ""))
        })
    }

    fn read_lines(path: &Path, more: &str, split: fn(&str) -> (&str, &str)) -> Result<Self, String> {
        let text = File::open(path).and_then(|file| bounded::text(file, bounded::SECRET_LIMIT));
        let text = text.map_err(|cause| format!("cannot be read: {cause}"))?;
        let help = format!(
            "write one token per line, of at least {MIN_TOKEN} ASCII characters without spaces{more}; \
             `openssl rand -hex 32` makes one"
        );
        let mut tokens = Vec::new();
        for (line, number) in text.lines().map(str::trim).zip(1..) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let (token, name) = split(line);
            let is_valid = token.len() >= MIN_TOKEN && token.bytes().all(|byte| byte.is_ascii_graphic());
            let header = HeaderValue::try_from(format!("Bearer {token}")).ok().filter(|_| is_valid);
            let mut header = header.ok_or_else(|| format!("has an invalid token in line {number}; {help}"))?;
            header.set_sensitive(true);
            let name = if name.is_empty() { format!("token in line {number}") } else { name.trim().to_owned() };
            tokens.push((header, name));
        }
        if tokens.is_empty() { Err(format!("has no token; {help}")) } else { Ok(Self(tokens)) }
    }

    /// The Authorization header for the first token.
    pub fn first(&self) -> Option<&HeaderValue> {
        self.0.first().map(|(header, _)| header)
    }

    /// Returns the holder of the token in an Authorization header. Digests are compared without an early exit, so that
    /// the time reveals neither a token's prefix nor its length.
    pub fn holder(&self, authorization: impl AsRef<[u8]>) -> Option<&str> {
        let offered = Sha256::digest(authorization);
        let difference = |token| Sha256::digest(token).iter().zip(&offered).fold(0, |bits, (a, b)| bits | (a ^ b));
        self.0.iter().fold(None, |found, (token, name)| found.or((difference(token) == 0).then_some(&**name)))
    }
}
