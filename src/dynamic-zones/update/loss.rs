//! Distinguishes a zone whose dynamic records were lost from one that never had any.
//!
//! The records are stored as one *document*, a `ConfigMap` or a file. A *marker* is stored apart from it, and proves
//! that it has existed. Each server also has a *copy* in its state directory. The records of a lost document stay in
//! effect until the document returns or an operator releases the hold.

use std::time::{Duration, Instant};

use mcdns_sites::records::Document;

use super::{DynamicZone, text};
use crate::{
    ActionError, lock, seal,
    store::{Storage as _, StoreError, Stored},
};

/// How long updates rely on a marker without reading it again.
const MARKER_PERIOD: Duration = Duration::from_secs(30);
/// The marker of a `ConfigMap` whose UID no replica knows.
const UNKNOWN_UID: &str = "unknown";

impl DynamicZone {
    /// The held records as lines of a master file, if the hold with this checksum belongs to this zone.
    pub fn held(&self, checksum: &str) -> Option<Vec<String>> {
        if self.store.hold()? != checksum {
            return None;
        }
        let records = self.records().unwrap_or_default();
        Some(text::write(&*records).lines().map(str::to_owned).collect())
    }

    /// Accepts the loss of the records by storing an empty document, which all replicas follow.
    pub async fn release(&self, checksum: &str) -> Result<(), ActionError> {
        let failed = |error| ActionError::failed(&self.store, &error);
        let _turn = self.turn.lock().await;
        match self.refresh().await {
            Err(StoreError::Held(own)) if own == checksum => {}
            Ok(_) | Err(StoreError::Held(_)) => {
                return Err(ActionError::Refused("the hold has ended".to_owned(), None));
            }
            Err(error) => return Err(failed(error)),
        }
        if self.store.may_write() {
            self.store.write(&Stored::new(Ok(None), String::new()), "").await.map_err(failed)?;
        } else if self.store.read_marker().await.map_err(failed)?.is_some() {
            return Err(ActionError::read_only());
        } else {
            // Only this server remembers the records.
            self.serve(&Document::default(), "").await;
        }
        self.refresh().await.map(drop).map_err(failed)
    }

    /// Reads the document. With the deletion guard enabled, a missing document is accepted only if there is evidence
    /// that no records are lost. Otherwise this fails, normally with [`StoreError::Held`].
    pub(super) async fn read_unless_lost(&self) -> Result<Stored, StoreError> {
        let stored = self.store.read().await?;
        if stored.text()?.is_some() || !self.is_guarded {
            return Ok(stored);
        }
        let records = self.records();
        let has_records = records.as_ref().is_some_and(|records| !records.is_empty());
        let mut marker = self.store.read_marker().await;
        // Another replica may have created the document and its marker meanwhile.
        let stored = self.store.read().await?;
        // Without a host, one file is both the marker and the copy, so a copy without records proves that none are
        // lost.
        let is_known_empty = !self.store.has_host() && records.is_some();
        if stored.text()?.is_some() || !has_records && (is_known_empty || marker.clone()?.is_none()) {
            return Ok(stored);
        }
        // Replicas without a copy learn of the loss from the marker. After a failure, the next read tries again.
        if marker == Ok(None) && self.store.has_host() && self.store.may_write() {
            marker = self.store.write_marker(None, UNKNOWN_UID).await.map(|()| Some(UNKNOWN_UID.to_owned()));
        }
        let marker = marker.ok().flatten().unwrap_or_default();
        Err(StoreError::Held(seal::checksum(&self.store.name) + &seal::checksum(&marker)))
    }

    /// Writes the UID of the `ConfigMap` to the marker, to record that it exists. The UID is part of a hold's checksum,
    /// so each deletion gets a different checksum.
    pub(super) async fn mark(&self, stored: &Stored) -> Result<(), StoreError> {
        let is_known = |uid: &&str| {
            lock(&self.marked).as_ref().is_some_and(|(known, at)| known == uid && at.elapsed() < MARKER_PERIOD)
        };
        let Some(uid) = stored.uid().filter(|uid| self.store.may_write() && !is_known(uid)) else { return Ok(()) };
        let marker = self.store.read_marker().await?;
        if marker.as_deref() != Some(uid) {
            self.store.write_marker(marker.as_deref(), uid).await?;
        }
        *lock(&self.marked) = Some((uid.to_owned(), Instant::now()));
        Ok(())
    }
}
