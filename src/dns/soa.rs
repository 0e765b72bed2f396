//! The SOA record.

use serde::{Deserialize, Serialize};

use crate::{OwnerName, Serial, Ttl};

/// SOA of a zone (RFC 1035 section 3.3.13), with the TTL that it is sent with in positive answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Soa {
    /// Primary name server.
    pub primary: OwnerName,
    /// Mailbox of the person responsible, as a name.
    pub contact: OwnerName,
    /// Serial of the published generation.
    pub serial: Serial,
    /// Seconds between a secondary's checks.
    pub refresh: u32,
    /// Seconds before a failed check is repeated.
    pub retry: u32,
    /// Seconds after which a secondary without contact stops answering.
    pub expire: u32,
    /// Longest time that a negative answer may be cached, in seconds (RFC 2308 section 4).
    pub negative_ttl: Ttl,
    /// TTL of the SOA record itself.
    pub ttl: Ttl,
}

impl Soa {
    /// The RDATA in wire format, names uncompressed.
    pub fn data(&self) -> Vec<u8> {
        let mut data = [self.primary.as_wire(), self.contact.as_wire()].concat();
        for number in [self.serial.0, self.refresh, self.retry, self.expire, self.negative_ttl] {
            data.extend_from_slice(&number.to_be_bytes());
        }
        data
    }
}
