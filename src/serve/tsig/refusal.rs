//! Why a signed request is refused, and how that is answered (RFC 8945 section 5.3.2).

use std::fmt;

use mcdns_dns::OwnerName;

use super::{
    Algorithm, Signer,
    record::{FIXED, Fields, Record},
};
use crate::{
    message::count_additional,
    rcode::{FORMERR, NOTAUTH},
    request::HEADER,
};

/// An error of a signed message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TsigError {
    /// The record is malformed, is not the last one, or has a MAC of a length that its algorithm does not allow.
    Malformed,
    /// The key or its algorithm is unknown.
    BadKey,
    /// The MAC does not match the message.
    BadSignature,
    /// Signed too long ago, or in the future.
    BadTime,
    /// The MAC is truncated further than the key allows.
    BadTruncation,
}

/// A signed request that failed verification.
#[derive(Clone)]
pub struct Refusal {
    error: TsigError,
    key: Option<OwnerName>,
    time: Option<u64>,
    answer: ResponseTsig,
    /// The algorithm of the key, if the request has used another.
    pub(super) expected: Option<Algorithm>,
}

/// The TSIG record of the answer.
#[derive(Clone)]
enum ResponseTsig {
    /// No TSIG record.
    None,
    /// A record without a MAC: "It MUST NOT send back a signed error message" if the key or the MAC is wrong.
    Unsigned(Box<(OwnerName, Fields)>),
    /// A record with a MAC: the message was signed with the right key, but at the wrong time or with too short a MAC.
    Signed(Box<Signer>),
}

impl TsigError {
    /// All errors.
    pub const ALL: [Self; 5] = [Self::Malformed, Self::BadKey, Self::BadSignature, Self::BadTime, Self::BadTruncation];

    /// The mnemonic of the IANA registry (RFC 8945 section 3), for logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Malformed => "FORMERR",
            Self::BadKey => "BADKEY",
            Self::BadSignature => "BADSIG",
            Self::BadTime => "BADTIME",
            Self::BadTruncation => "BADTRUNC",
        }
    }

    /// The error field of the TSIG record; 0 for a malformed record.
    pub fn code(self) -> u16 {
        match self {
            Self::Malformed => 0,
            Self::BadSignature => 16,
            Self::BadKey => 17,
            Self::BadTime => 18,
            Self::BadTruncation => 22,
        }
    }
}

impl fmt::Display for TsigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Refusal {
    pub(super) fn malformed(key: Option<OwnerName>) -> Self {
        Self { error: TsigError::Malformed, key, time: None, answer: ResponseTsig::None, expected: None }
    }

    /// A refusal whose response has no MAC. The response echoes the time and fudge of the request.
    pub(super) fn unsigned(error: TsigError, record: Record<'_>) -> Self {
        let Record { key, fields, .. } = record;
        let time = Some(fields.time);
        let fields = Fields { error: error.code(), other: Vec::new(), ..fields };
        Self {
            error,
            key: Some(key.clone()),
            time,
            answer: ResponseTsig::Unsigned(Box::new((key, fields))),
            expected: None,
        }
    }

    pub(super) fn signed(error: TsigError, record: Record<'_>, signer: Signer, now: u64) -> Self {
        let Record { key, fields, .. } = record;
        let time = Some(fields.time);
        // "It MUST include the client's current time in the Time Signed field, the server's current time (an unsigned
        // 48-bit integer) in the Other Data field", and "the Fudge field MUST be set to the fudge value received from
        // the client" (section 5.2.3).
        let fields = match error {
            TsigError::BadTime => Fields { error: error.code(), other: now.to_be_bytes()[2..].to_vec(), ..fields },
            _ => Fields { time: now, error: error.code(), other: Vec::new(), ..fields },
        };
        Self {
            error,
            key: Some(key),
            time,
            answer: ResponseTsig::Signed(Box::new(signer.with_error(fields))),
            expected: None,
        }
    }

    /// The key is unknown, or has the `expected` algorithm instead of the request's.
    pub(super) fn bad_key(record: Record<'_>, expected: Option<Algorithm>) -> Self {
        Self { expected, ..Self::unsigned(TsigError::BadKey, record) }
    }

    /// The algorithm of a request that gets BADKEY.
    pub(super) fn algorithm(&self) -> Option<OwnerName> {
        let ResponseTsig::Unsigned(parts) = &self.answer else { return None };
        OwnerName::from_wire(&parts.1.algorithm).ok().filter(|_| self.error == TsigError::BadKey)
    }

    /// The error.
    pub fn error(&self) -> TsigError {
        self.error
    }

    /// The name of the key that the request claims, if it could be read.
    pub fn key(&self) -> Option<&OwnerName> {
        self.key.as_ref()
    }

    /// When the request claims to have been signed: Unix time in seconds.
    pub fn time(&self) -> Option<u64> {
        self.time
    }

    /// The RCODE of the answer: FORMERR or NOTAUTH.
    pub fn rcode(&self) -> u16 {
        if self.error == TsigError::Malformed { FORMERR } else { NOTAUTH }
    }

    /// Octets that the answer must leave free for its TSIG record.
    pub fn reserve(&self) -> usize {
        match &self.answer {
            ResponseTsig::None => 0,
            ResponseTsig::Unsigned(parts) => parts.0.as_wire().len() + parts.1.algorithm.len() + FIXED,
            ResponseTsig::Signed(signer) => signer.reserve(),
        }
    }

    /// Appends the TSIG record of the answer, if it has one, to the message at the start of `buffer`, and counts it in
    /// the header; returns the new length. `None`, with nothing changed, if there is no room. The message must have the
    /// ID and the question of the request and the RCODE of [`Refusal::rcode`].
    pub(crate) fn append_within(self, buffer: &mut [u8], length: usize, now: u64) -> Option<usize> {
        match self.answer {
            ResponseTsig::None => Some(length),
            ResponseTsig::Unsigned(parts) => {
                let id = *buffer.get(..HEADER)?.first_chunk()?;
                let record = parts.1.write(&parts.0, &[], id);
                let end = length + record.len();
                buffer.get_mut(length..end)?.copy_from_slice(&record);
                count_additional(buffer);
                Some(end)
            }
            ResponseTsig::Signed(mut signer) => signer.sign_within(buffer, length, now),
        }
    }
}

impl fmt::Debug for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Refusal").field("error", &self.error).field("key", &self.key).finish_non_exhaustive()
    }
}
