//! Reads and writes master files (RFC 1035 section 5).
//!
//! ```text
//!   text ──lexer──► words of one record, with line and column
//!        ──reader─► Records (owner, TTL, type, RDATA in wire format) or Finding; on to the next record
//!
//!   RRsets ──writer──► one record a line, absolute names, canonical order
//! ```
//!
//! * An error costs only its own record. The finding says line, column and what to write instead.
//! * The reader looks at one record at a time; [`check::zone`](crate::assembly) makes a zone from them.
//! * It opens no file: `$INCLUDE` asks the caller.
//! * Beside RFC 1035 it reads `$TTL` (RFC 2308 section 4), TTLs with units, `$GENERATE` as BIND does, and
//!   `\#` data of any type (RFC 3597). Class and TTL may stand in either order; the only class is IN.
//! * Line ends may be LF or CRLF, the last one may be missing, and a byte order mark is passed over.

mod directives;
mod generate;
mod mistakes;
mod reader;
mod records;
mod writer;

use std::sync::Arc;

pub use self::{
    reader::{Included, read, stated_apex},
    records::{Record, Records},
    writer::{write, write_record},
};
use mcdns_dns::OwnerName;

/// The `$INCLUDE` loader for texts that may not include anything.
pub fn refuse_includes(name: &str, _from: &Arc<str>) -> Result<Included, String> {
    Err(format!("`{name}` is not included here"))
}

/// The origin according to a file name: `example.com`, `db.example.com`, or either with endings such as `.zone`, `.db`
/// and `.dns`. `None` if the name does not say, like `internal` and `db.192.168.1`.
pub fn origin_of_file(path: &str) -> Option<OwnerName> {
    const ENDINGS: [&str; 4] = ["zone", "db", "txt", "hosts"];
    /// These could also end the name of a private zone, such as `corp.dns`.
    const DOUBTFUL: [&str; 8] = ["dns", "bind", "zonefile", "conf", "bak", "old", "orig", "tmp"];
    let file = path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase();
    let file = file.strip_suffix(".signed").unwrap_or(&file);
    let file = file.strip_prefix("db.").unwrap_or(file);
    let mut stem = file;
    while let Some((rest, ending)) = stem.rsplit_once('.') {
        let is_ending = ENDINGS.contains(&ending);
        let leaves_name = rest.contains('.');
        if !(is_ending && stem == file || leaves_name && (is_ending || DOUBTFUL.contains(&ending))) {
            break;
        }
        stem = rest;
        if matches!(ending, "zone" | "db") {
            break;
        }
    }
    // No top-level domain is a number. A stem without a dot, such as "zone" or "internal", is rarely a domain name.
    let (_, last) = stem.trim_end_matches('.').rsplit_once('.')?;
    if last.bytes().all(|octet| octet.is_ascii_digit()) {
        return None;
    }
    // Active Directory has the zone `_msdcs.example.com`.
    OwnerName::parse_host(stem.trim_start_matches('_'), false).ok()?;
    stem.parse().ok()
}

#[cfg(test)]
mod tests;
