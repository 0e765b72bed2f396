//! The zone files that every server loads.

use std::{fs, path::Path};

use anyhow::Context;

/// The clients that may transfer a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transfer {
    /// Any client with a loopback address.
    Everybody,
    /// Any client that signs with one of the TSIG keys.
    Keys,
    /// No client.
    Nobody,
}

/// A test zone.
#[derive(Debug, Clone, Copy)]
pub struct Zone {
    /// The zone apex, without the trailing dot.
    pub apex: &'static str,
    /// The contents of the zone file.
    pub text: &'static str,
    /// The clients that may transfer the zone.
    pub transfer: Transfer,
}

/// All test zones.
pub const ZONES: &[Zone] = &[
    zone("plain.test", include_str!("zones/plain.test.zone"), Transfer::Nobody),
    zone("other.test", include_str!("zones/other.test.zone"), Transfer::Nobody),
    zone("dname.test", include_str!("zones/dname.test.zone"), Transfer::Nobody),
    zone("both.test", include_str!("zones/both.test.zone"), Transfer::Nobody),
    zone("child.both.test", include_str!("zones/child.both.test.zone"), Transfer::Nobody),
    zone("example", include_str!("zones/example.zone"), Transfer::Nobody),
    zone("transfer.test", include_str!("zones/transfer.test.zone"), Transfer::Everybody),
    zone("closed.test", include_str!("zones/closed.test.zone"), Transfer::Nobody),
    zone("keyed.test", include_str!("zones/keyed.test.zone"), Transfer::Keys),
];

const fn zone(apex: &'static str, text: &'static str, transfer: Transfer) -> Zone {
    Zone { apex, text, transfer }
}

impl Zone {
    /// Returns the name of the zone file.
    pub fn file(&self) -> String {
        format!("{}.zone", self.apex)
    }
}

/// Writes all zone files into a directory.
///
/// # Errors
/// Fails if a file cannot be written.
pub fn write(folder: &Path) -> anyhow::Result<()> {
    for zone in ZONES {
        let file = folder.join(zone.file());
        fs::write(&file, zone.text).with_context(|| format!("{} cannot be written", file.display()))?;
    }
    Ok(())
}
