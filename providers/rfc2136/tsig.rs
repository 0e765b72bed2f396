//! Signs a request and verifies the messages of its response (RFC 8945).

use std::sync::Arc;

use hickory_proto::{
    ProtoError,
    rr::{
        Name, TSigner,
        rdata::tsig::{TSIG, TsigAlgorithm, make_tsig_record},
    },
    serialize::binary::{BinEncodable as _, BinEncoder},
};
use mcdns_dns::OwnerName;
use mcdns_publish::SettingError;

use crate::wire::{Response, length};

/// The permitted difference between clocks in seconds (section 10).
const FUDGE: u16 = 300;
/// The messages of a transfer that may follow each other without a signature (section 5.3.1).
const MAX_UNSIGNED: usize = 99;
const ARCOUNT: std::ops::Range<usize> = 10..12;

/// Looks up a key by name. It is called for each request, so that a secret can be replaced.
pub type Keys = Arc<dyn Fn(&OwnerName) -> Option<Key> + Send + Sync>;

/// A TSIG key.
pub struct Key {
    /// The mnemonic, such as `hmac-sha256`.
    pub algorithm: String,
    /// The decoded secret.
    pub secret: Vec<u8>,
}

/// The signatures of one exchange, each of which covers the one before.
pub(crate) struct Chain {
    signer: TSigner,
    /// The data that the next signature also covers: the last MAC with its length, and the unsigned messages since.
    covered: Vec<u8>,
    /// The number of unsigned messages in `covered`; `None` before the first message of the response.
    unsigned: Option<usize>,
}

pub(crate) fn signer(keys: &Keys, name: &OwnerName) -> Result<TSigner, SettingError> {
    let Key { algorithm, secret } = keys(name).ok_or_else(|| {
        SettingError::new("key", "serve.keys has no valid key of that name")
            .with_help("add the server's TSIG key there")
    })?;
    let signer = || {
        let algorithm = TsigAlgorithm::from_name(Name::from_ascii(&algorithm).ok()?);
        TSigner::new(secret, algorithm, Name::from_labels(name.labels()).ok()?, FUDGE).ok()
    };
    signer().ok_or_else(|| {
        SettingError::new("key", format!("{algorithm} is not supported for publishing"))
            .with_help("use hmac-sha256, hmac-sha384 or hmac-sha512")
    })
}

impl Chain {
    /// Appends the signature to a request without additional records. `now` is in seconds since 1970.
    pub(crate) fn sign(signer: TSigner, request: &mut Vec<u8>, now: u64) -> Result<Self, ProtoError> {
        let id = u16::from_be_bytes([request[0], request[1]]);
        let mut tsig = TSIG::new(signer.algorithm().clone(), now, FUDGE, Vec::new(), id, None, Vec::new());
        let text = [&request[..], &variables(&signer, &tsig)?].concat();
        tsig.mac = signer.sign(&text).map_err(|error| error.to_string())?;
        let covered = with_length(&tsig.mac)?;
        request.extend(make_tsig_record(signer.signer_name().clone(), tsig).to_bytes()?);
        request[ARCOUNT].copy_from_slice(&1_u16.to_be_bytes());
        Ok(Self { signer, covered, unsigned: None })
    }

    /// Verifies the next message. A signed message also authenticates the unsigned messages before it.
    pub(crate) fn verify(&mut self, message: &[u8], response: &Response, now: u64) -> Result<(), ProtoError> {
        let Some((tsig, offset)) = &response.signature else {
            let count = self.unsigned.as_mut().filter(|count| **count < MAX_UNSIGNED);
            *count.ok_or("the response is not signed")? += 1;
            self.covered.extend_from_slice(message);
            return Ok(());
        };
        let mut text = std::mem::replace(&mut self.covered, with_length(&tsig.mac)?);
        text.extend(tsig.oid.to_be_bytes());
        text.extend_from_slice(&message[2..ARCOUNT.start]);
        text.extend((response.header.counts.additionals - 1).to_be_bytes());
        text.extend_from_slice(&message[ARCOUNT.end..*offset]);
        if self.unsigned.replace(0).is_none() {
            text.extend(variables(&self.signer, tsig)?);
        } else {
            text.extend(&tsig.time.to_be_bytes()[2..]);
            text.extend(tsig.fudge.to_be_bytes());
        }
        self.signer.verify(&text, &tsig.mac).map_err(|_| "the signature of the response is wrong")?;
        if tsig.time.abs_diff(now) > tsig.fudge.into() {
            return Err("the signature of the response has expired; synchronise the clocks".into());
        }
        Ok(())
    }
}

pub(crate) fn with_length(octets: &[u8]) -> Result<Vec<u8>, ProtoError> {
    Ok([&length(octets)?.to_be_bytes(), octets].concat())
}

/// The fields of the TSIG record that a first message covers (section 4.3.3).
fn variables(signer: &TSigner, tsig: &TSIG) -> Result<Vec<u8>, ProtoError> {
    let mut octets = Vec::new();
    tsig.emit_tsig_for_mac(&mut BinEncoder::new(&mut octets), signer.signer_name())?;
    Ok(octets)
}
