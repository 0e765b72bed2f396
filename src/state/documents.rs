//! Stores *documents*: per-zone text files in the state directory, such as dynamic records and DNSSEC keys. They are
//! replaced atomically. Callers define the formats and handle corruption.

use std::{fs::File, io, path::PathBuf, sync::PoisonError};

use mcdns_dns::OwnerName;
use mcdns_model::bounded;

use crate::{StateDirectory, files, zones};

const MAX_BYTES: u64 = 4 << 20;

impl StateDirectory {
    /// The file of a zone's document.
    pub fn document_path(&self, kind: &str, apex: &OwnerName) -> PathBuf {
        zones::path_of_kind(&self.path, kind, apex)
    }

    /// Reads a document; `None` only if it does not exist.
    pub fn read_document(&self, kind: &str, apex: &OwnerName) -> io::Result<Option<String>> {
        let path = self.document_path(kind, apex);
        match File::open(&path) {
            // A dangling symlink is an unreadable document, not a missing document.
            Err(error) if error.kind() == io::ErrorKind::NotFound && !path.is_symlink() => Ok(None),
            file => bounded::text(file?, MAX_BYTES).map(Some),
        }
    }

    /// Replaces a document atomically, and waits for the disk. Fails after shutdown has released the directory's lock.
    pub fn write_document(&self, kind: &str, apex: &OwnerName, text: &str) -> io::Result<()> {
        let lock = self.lock.lock().unwrap_or_else(PoisonError::into_inner);
        lock.as_ref().ok_or_else(|| io::Error::other("the state directory has been released"))?;
        files::replace_with(&self.document_path(kind, apex), &[text.as_bytes()]).map(drop)
    }
}
