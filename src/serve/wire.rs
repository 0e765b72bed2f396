//! Wire format constants that more than one module needs (RFC 1035 section 4.1, RFC 6891 section 6.1).

pub(crate) use mcdns_dns::MAX_NAME;

/// Type, class, TTL and RDLENGTH of a record.
pub(crate) const RECORD_HEAD: usize = 10;
/// Octets of an OPT record without options.
pub(crate) const OPT: usize = 11;
/// The highest offset that a compression pointer can reach (RFC 1035 section 4.1.4).
pub(crate) const MAX_POINTER_OFFSET: usize = 0x3fff;

/// Header bits of the third octet (RFC 1035 section 4.1.1).
pub(crate) const QR: u8 = 0x80;
pub(crate) const OPCODE: u8 = 0x78;
pub(crate) const AA: u8 = 0x04;
pub(crate) const TC: u8 = 0x02;
pub(crate) const RD: u8 = 0x01;
/// In the fourth octet.
pub(crate) const CD: u8 = 0x10;

/// In the first octet of the EDNS flags: DNSSEC OK (RFC 3225), and Compact Answers OK (RFC 9824 section 5.1).
pub(crate) const DO: u8 = 0x80;
pub(crate) const CO: u8 = 0x40;

/// EDNS option edns-tcp-keepalive (RFC 7828).
pub(crate) const KEEPALIVE: u16 = 11;
