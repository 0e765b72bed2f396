//! Signs answers and requests (RFC 8945 sections 5.1, 5.3), and checks the answers to our own requests (5.4).

use std::{fmt, sync::Arc};

use mcdns_dns::OwnerName;
use thiserror::Error;

use super::{
    Key,
    algorithm::{Algorithm, MacOctets},
    record::{FIXED, Fields, Record, find, prior},
    refusal::TsigError,
    verify::is_signed,
};
use crate::{message::count_additional, request::HEADER};

/// Seconds by which the clocks of two servers may differ. RFC 8945 section 10: "The RECOMMENDED value in most
/// situations is 300 seconds."
const FUDGE: u16 = 300;

/// RFC 8945 section 5.3.1: a client "MUST accept up to 99 intermediary messages without a TSIG".
const MAX_UNSIGNED: usize = 99;

/// Signs the messages of an answer, one after the other: the first over the request's MAC, each next one over that of
/// the message before (RFC 8945 section 5.3.1).
#[derive(Clone)]
pub struct Signer {
    key: Arc<Key>,
    /// The algorithm of the request.
    algorithm: Algorithm,
    /// Length of our MACs in octets.
    mac_length: usize,
    /// The MAC that the next one is chained to; `None` for a request.
    previous: Option<MacOctets>,
    position: Position,
    /// For an error response: the TSIG fields to use instead of the defaults.
    error_fields: Option<Fields>,
    /// Messages since the last signature, which the next MAC covers.
    unsigned: Vec<Box<[u8]>>,
}

/// Which message of an answer comes next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Position {
    /// Signed with all variables.
    First,
    /// Signed with time and fudge only.
    Later,
}

impl Signer {
    /// Octets that a message must leave free for its TSIG record.
    pub fn reserve(&self) -> usize {
        let other = self.error_fields.as_ref().map_or(0, |fields| fields.other.len());
        self.key.name.as_wire().len() + self.algorithm.wire_length() + FIXED + self.mac_length + other
    }

    /// Appends a TSIG record to a whole message and counts it in the header. `now` is Unix time in seconds.
    pub fn sign(&mut self, message: &mut Vec<u8>, now: u64) {
        let Some(record) = self.record(message, now) else { return };
        message.extend_from_slice(&record);
        count_additional(message);
    }

    /// Like [`Signer::sign`], for a message in a buffer; returns its new length. `None`, with nothing changed, if there
    /// is no room.
    pub(crate) fn sign_within(&mut self, buffer: &mut [u8], length: usize, now: u64) -> Option<usize> {
        let end = length.checked_add(self.reserve()).filter(|&end| end <= buffer.len())?;
        let record = self.record(&buffer[..length], now)?;
        buffer.get_mut(length..end)?.copy_from_slice(&record);
        count_additional(buffer);
        Some(end)
    }

    /// Leaves an intermediate message unsigned; the next MAC covers it. False if it must be signed.
    pub(crate) fn defer(&mut self, message: &[u8]) -> bool {
        let may_defer = self.position == Position::Later && self.unsigned.len() < MAX_UNSIGNED;
        if may_defer {
            self.unsigned.push(message.into());
        }
        may_defer
    }

    /// The key that the request was signed with.
    pub fn key(&self) -> &Arc<Key> {
        &self.key
    }

    /// Signs the answer to a request with this MAC. "The request MAC used when calculating the TSIG MAC for a reply
    /// is the truncated request MAC" (section 5.2.2.1), and the response MAC is at least as long.
    pub(super) fn for_answer(key: Arc<Key>, algorithm: Algorithm, request: MacOctets) -> Self {
        let mac_length = key.min_mac_length.max(request.as_slice().len());
        Self {
            key,
            algorithm,
            mac_length,
            previous: Some(request),
            position: Position::First,
            error_fields: None,
            unsigned: Vec::new(),
        }
    }

    /// Makes the signer report the error in `fields`.
    pub(super) fn with_error(self, fields: Fields) -> Self {
        Self { error_fields: Some(fields), ..self }
    }

    /// Makes the record; `None` if the message has no complete header.
    fn record(&mut self, message: &[u8], now: u64) -> Option<Vec<u8>> {
        let id = *message.get(..HEADER)?.first_chunk()?;
        let fields = self.error_fields.clone().unwrap_or_else(|| {
            let mut algorithm = Vec::with_capacity(self.algorithm.wire_length());
            self.algorithm.write(&mut algorithm);
            Fields { algorithm, time: now, fudge: FUDGE, error: 0, other: Vec::new() }
        });
        let previous = self.previous.as_ref().map_or_default(prior);
        let variables = match self.position {
            Position::First => fields.variables(&self.key.name),
            Position::Later => fields.timers().to_vec(),
        };
        let unsigned = std::mem::take(&mut self.unsigned).concat();
        let mac = self
            .algorithm
            .mac(&self.key.secret, &[&previous, &unsigned, message, &variables])
            .truncate(self.mac_length);
        let record = fields.write(&self.key.name, mac.as_slice(), id);
        self.previous = Some(mac);
        self.position = Position::Later;
        Some(record)
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Signer").field("key", &self.key).field("position", &self.position).finish_non_exhaustive()
    }
}

/// Verifies the response to a request that this server signed.
#[derive(Clone)]
pub struct AnswerCheck {
    key: Arc<Key>,
    request: MacOctets,
}

/// Why an answer to a signed request is not accepted. A later answer may be valid (section 5.4), so keep waiting; only
/// [`AnswerError::Refused`] means that the other side has seen the request, and repeating it unchanged is pointless.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AnswerError {
    /// The message or its TSIG record is malformed.
    #[error("the answer cannot be read")]
    Malformed,
    /// The answer has no TSIG record.
    #[error("the answer is not signed")]
    Unsigned,
    /// The answer is signed with another key or algorithm.
    #[error("the answer is signed with another key, {0}")]
    OtherKey(OwnerName),
    /// Its MAC does not match.
    #[error("the signature of the answer is wrong")]
    BadSignature,
    /// The answer was signed too long ago, or in the future.
    #[error("the answer was signed at {signed}, too far from the current time, {now}")]
    BadTime {
        /// Unix time in seconds.
        signed: u64,
        /// Unix time in seconds.
        now: u64,
    },
    /// Its MAC is truncated further than the key allows.
    #[error("the signature of the answer is truncated too far")]
    BadTruncation,
    /// The other side reports that our request was not signed correctly. If that concerns the key or the MAC, the
    /// report itself is not signed.
    #[error("the other side refused our signature with {}", name_of(*.0))]
    Refused(u16),
}

impl AnswerCheck {
    /// Signs a request at `now`, Unix time in seconds: appends a TSIG record and counts it in the header. For a key
    /// such as `hmac-sha256-128`, the record names the base algorithm, `hmac-sha256`, and has a MAC of 16 octets. BIND
    /// accepts only this form.
    pub fn sign(key: &Arc<Key>, request: &mut Vec<u8>, now: u64) -> Self {
        Self::sign_as(key, key.algorithm.untruncated(), request, now)
    }

    /// Like [`AnswerCheck::sign`], with another algorithm that the key allows.
    pub(super) fn sign_as(key: &Arc<Key>, algorithm: Algorithm, request: &mut Vec<u8>, now: u64) -> Self {
        let (key, mac_length) = (Arc::clone(key), key.min_mac_length);
        let mut signer = Signer {
            key,
            algorithm,
            mac_length,
            previous: None,
            position: Position::First,
            error_fields: None,
            unsigned: Vec::new(),
        };
        signer.sign(request, now);
        let request = signer.previous.unwrap_or_else(|| MacOctets::new(&[]));
        Self { key: signer.key, request }
    }

    /// Checks an answer that arrived at `now`, Unix time in seconds.
    pub fn check(&self, answer: &[u8], now: u64) -> Result<(), AnswerError> {
        let start = find(answer).map_err(|_| AnswerError::Malformed)?.ok_or(AnswerError::Unsigned)?;
        let record = Record::read(answer, start).map_err(|_| AnswerError::Malformed)?;
        let algorithm = Algorithm::from_wire(&record.fields.algorithm).filter(|&used| self.key.accepts(used));
        let Some(algorithm) = algorithm.filter(|_| record.key == self.key.name) else {
            return Err(AnswerError::OtherKey(record.key));
        };
        let error = record.fields.error;
        if record.mac.is_empty() && error != 0 {
            return Err(AnswerError::Refused(error));
        }
        if !algorithm.mac_lengths().contains(&record.mac.len()) {
            return Err(AnswerError::Malformed);
        }
        if !is_signed(&record, answer, &self.key, algorithm, &prior(&self.request)) {
            return Err(AnswerError::BadSignature);
        }
        if !record.fields.is_timely(now) {
            return Err(AnswerError::BadTime { signed: record.fields.time, now });
        }
        if record.mac.len() < self.key.min_mac_length {
            return Err(AnswerError::BadTruncation);
        }
        if error == 0 { Ok(()) } else { Err(AnswerError::Refused(error)) }
    }
}

impl fmt::Debug for AnswerCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AnswerCheck").field("key", &self.key).finish_non_exhaustive()
    }
}

fn name_of(code: u16) -> String {
    let known = TsigError::ALL.into_iter().find(|error| error.code() == code && code != 0);
    known.map_or_else(|| format!("error {code}"), |error| error.name().to_owned())
}
