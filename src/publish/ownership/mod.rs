//! Tracks who owns each record set in TXT ownership records. All formats of the external-dns TXT registry are
//! supported.
//!
//! ```text
//!   www.example.com             A    192.0.2.1
//!   _owner-a.www.example.com    TXT  "heritage=external-dns,external-dns/owner=prod"
//! ```
//!
//! The value has the external-dns format with the [`ManagerId`](mcdns_plan::ManagerId) as owner, so external-dns leaves
//! these records alone. By default, the name gets an extra leading label, the only format that works at the apex, for
//! wildcards and for labels of 63 octets. It matches `--txt-prefix=_owner-%{record_type}.` with
//! `--txt-wildcard-replacement=_wildcard`. If that name would be too long, it is `_owner-<type>-<hash>.<apex>`, and the
//! value contains the original name.
//!
//! To find the owner of a record set, the registry computes the possible names of its ownership record and looks them
//! up. An ordinary record at `a-team.example.com` is therefore never mistaken for the ownership record of `team`. Only
//! the names of orphaned ownership records are decoded.
//!
//! An ownership record is deleted by its stored value, which a [`Mark`](mcdns_plan::Mark) contains. The value cannot be
//! recomputed, because encryption gives a different result each time.

mod encryption;
mod naming;
mod registry;
mod settings;
mod text;

pub use encryption::{Seal, SealError};
pub use naming::{KNOWN_TYPES, Naming, NamingError, ownable_types};
pub use registry::{MarkPlaces, MarkStep, TxtRegistry};
pub use settings::OwnershipSettings;
pub(crate) use text::parse_labels;
