//! SkyDNS: DNS records as keys and values of etcd, as CoreDNS's plug-in `etcd` reads them and external-dns writes them.
//!
//! ```text
//!   key, value ──► Keys (a persistent map; a change costs the same in a store of any size)
//!                    │ clone, at no cost
//!                    ▼
//!   question ──► SkyDnsZone ──► lookup: which services? ──► answer: which records? ──► Records
//!                                 prefix, group, wildcard      A, AAAA, CNAME chains, SRV, MX, TXT, PTR, NS, SOA
//! ```
//!
//! SkyDNS calls the JSON value of a key a *service*; it is unrelated to Kubernetes Services.
//!
//! There is no I/O here. The SkyDNS source fills [`Keys`], publishers get keys from [`Prefix`] and values from
//! [`Service`], and the DNS server answers from a [`SkyDnsZone`].
//!
//! Answers are those of CoreDNS 1.14, query for query, except for these improvements:
//!
//! * A value that is not a valid service affects only itself. (CoreDNS answers SERVFAIL to every question whose range
//!   includes it.) If there is nothing else, the answer is SERVFAIL here too. The same holds for a name server that is
//!   not an address.
//! * A record occurs only once in an answer (RFC 2181 section 5), names are compared without regard to case, and a host
//!   that is not a valid name yields no record.
//! * A name that exists for one type gets NXDOMAIN for no other. A query for the type CNAME also finds an alias below
//!   the name's key, if `targetstrip` assigns it to the name.
//! * The serial of the SOA changes with the content, not with the time of day.
//! * If the prefix has several parts, names made from keys still have the right labels.
//! * A name whose alias leads out of the zone is answered with the alias and the answers of other zones of this server;
//!   no other server is queried.
//! * A question costs no more than its answer requires: keys that cannot have a record of its type are skipped, and if
//!   the answer is longer than the message, or more keys were looked at than any message could need, the rest is left
//!   out (TC).

mod answer;
mod key;
mod lookup;
mod reverse;
mod service;
mod store;
mod summary;
mod tree;
mod zone;

pub use answer::text_rdata;
pub use key::{KeyError, Prefix, Target, is_target_label};
pub use reverse::{NetworkError, reverse_zones};
pub use service::{Service, ValueError};
pub use store::{Fault, Keys, Lease, Revision};
pub use zone::{LeaseLimits, SkyDnsZone};
