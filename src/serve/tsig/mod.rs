//! Transaction signatures (RFC 8945): a client and this server share a secret, and each proves with an HMAC that a
//! message comes from it, is complete, and is recent.
//!
//! ```text
//!   request ──► KeyRing::verify ──┬─► Signer ──► sign every message of the answer
//!                                 └─► Refusal ─► the answer that section 5.3.2 wants, and a line in the log
//!
//!   outgoing request ──► AnswerCheck::sign ──► AnswerCheck::check verifies the response
//! ```
//!
//! * A request is checked in the order of section 5.2: key, MAC, time, length of the MAC. An early failure reveals
//!   nothing about later checks, and nothing is answered with a signature before the MAC was verified.
//! * MACs are compared in constant time. Secrets and MACs appear in no log line and in no `Debug` output.
//! * Requests that arrive out of order are accepted: the time of the last request is not kept (section 5.2.3 leaves it
//!   open), because that would only hurt clients that send several requests at once over UDP.
//! * MD5, which section 6 no longer requires, and GSS (RFC 3645) are not supported.

mod algorithm;
mod failures;
mod record;
mod refusal;
mod signer;
mod verify;

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, fmt, sync::Arc};

use mcdns_dns::OwnerName;
use thiserror::Error;

pub use algorithm::{Algorithm, UnknownAlgorithm};
pub use failures::{TsigFailures, TsigTotals};
pub use refusal::{Refusal, TsigError};
pub use signer::{AnswerCheck, AnswerError, Signer};

/// Keys by name.
#[derive(Debug, Clone, Default)]
pub struct KeyRing {
    keys: BTreeMap<OwnerName, Arc<Key>>,
}

/// A key that a client and this server share. Its secret is never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    name: OwnerName,
    algorithm: Algorithm,
    secret: Box<[u8]>,
    /// Shortest MAC that is accepted, in octets.
    min_mac_length: usize,
}

/// An invalid length for MACs of an algorithm (RFC 8945 section 5.2.2.1).
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("a MAC of {algorithm} has {least} to {most} octets, not {octets}")]
pub struct MacLengthError {
    /// The algorithm of the key.
    pub algorithm: Algorithm,
    /// The requested length.
    pub octets: usize,
    /// The shortest allowed length.
    pub least: usize,
    /// The length of a full MAC.
    pub most: usize,
}

impl KeyRing {
    /// A ring of these keys; of several with the same name, the last one is used.
    pub fn new(keys: impl IntoIterator<Item = Key>) -> Self {
        Self { keys: keys.into_iter().map(|key| (key.name.clone(), Arc::new(key))).collect() }
    }

    /// The key with this name.
    pub fn find(&self, name: &OwnerName) -> Option<&Arc<Key>> {
        self.keys.get(name)
    }
}

impl Key {
    /// A key from its parts, for full MACs only.
    pub fn new(name: OwnerName, algorithm: Algorithm, secret: impl Into<Box<[u8]>>) -> Self {
        Self { name, algorithm, secret: secret.into(), min_mac_length: algorithm.mac_length() }
    }

    /// The same key for MACs truncated to this many octets: shorter ones are refused (BADTRUNC), and our own have this
    /// length, or that of the request if it is longer.
    pub fn with_mac_length(self, octets: usize) -> Result<Self, MacLengthError> {
        let lengths = self.algorithm.mac_lengths();
        if lengths.contains(&octets) {
            return Ok(Self { min_mac_length: octets, ..self });
        }
        Err(MacLengthError { algorithm: self.algorithm, octets, least: *lengths.start(), most: *lengths.end() })
    }

    /// Its name.
    pub fn name(&self) -> &OwnerName {
        &self.name
    }

    /// What messages are signed with.
    pub fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    /// The secret, for a publisher that signs its own messages.
    pub fn secret(&self) -> &[u8] {
        &self.secret
    }

    /// True if a message with this algorithm may use this key: it must be the same, or the untruncated form of the
    /// key's algorithm. BIND writes `hmac-sha256` with 16 octets for what its settings call `hmac-sha256-128`, which
    /// the IANA registry lists as a separate algorithm.
    fn accepts(&self, algorithm: Algorithm) -> bool {
        algorithm == self.algorithm || algorithm == self.algorithm.untruncated()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").field("name", &self.name).field("algorithm", &self.algorithm).finish_non_exhaustive()
    }
}
