//! DNS names, RRsets, record data and serials.
//!
//! Everything is kept in wire format (RFC 1035 section 3), which the answer path sends and which compares in the order
//! of RFC 4034 section 6.

mod name;
pub mod rdata;
mod record_type;
mod rrset;
mod serial;
mod size;
mod soa;

pub use name::{HostNameError, MAX_NAME, NameError, NameRef, OwnerName, is_ldh_label, to_ascii};
pub use rdata::{
    RdataError, display_rdata, folded_rdata, lexer, parse_rdata, parse_rdata_text, parse_txt, rdata_address,
    rdata_target, write_rdata,
};
pub use record_type::{RecordType, RecordTypeError};
pub use rrset::{Rrset, Ttl, record_ttl};
pub use serial::Serial;
pub use size::{RECORD_HEAD, SIGNATURE_ROOM, encoded_length, encoded_record_length, max_rrset_octets, rrset_fits};
pub use soa::Soa;
