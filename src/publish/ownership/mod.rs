//! Ownership of records, stored in TXT records beside them: reads and writes all formats of external-dns' registry.
//!
//! ```text
//!   www.example.com             A    192.0.2.1
//!   _owner-a.www.example.com    TXT  "heritage=external-dns,external-dns/owner=prod"
//! ```
//!
//! The value is that of external-dns with the [`ManagerId`](mcdns_plan::ManagerId) as owner, so that an
//! external-dns beside mcdns treats the record as somebody else's. By default, the name gets an extra label in front,
//! the only form that works at the apex, for wildcards and for labels of 63 octets; it is what external-dns writes with
//! `--txt-prefix=_owner-%{record_type}. --txt-wildcard-replacement=_wildcard`. If that would be too long for a name, it
//! is `_owner-<type>-<hash>.<apex>`, and the value contains the name.
//!
//! Reading goes from the record to its ownership record (its *mark*): for each set, the possible names of its mark are
//! computed and looked up. So an ordinary record at `a-team.example.com` is never misread as a mark of `team`. Names
//! are only decoded for marks whose record is gone.
//!
//! A mark is never deleted by the value it would have now, since an encrypted value is different each time: a
//! [`Mark`](mcdns_plan::Mark) contains what is stored.

#[cfg_attr(clippy, deprecated = "the program uses only the successors")]
mod compat;
mod naming;
mod registry;
mod seal;
mod settings;
mod text;

pub use naming::{KNOWN_TYPES, Naming, NamingError, ownable_types};
pub use registry::{MarkPlaces, MarkStep, TxtRegistry};
pub use seal::{Seal, SealError};
pub use settings::OwnershipSettings;
pub use text::{labels_text, parse_labels};

#[allow(deprecated, reason = "the released path")]
pub use compat::TxtSettings;
