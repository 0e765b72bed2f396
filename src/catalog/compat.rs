//! Items that earlier versions of this crate have published. They are kept for compatibility, and only wrap their
//! successors, which new code should use.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::{mem::take, sync::Arc};

use mcdns_answer::PatchError;
use mcdns_dns::Serial;
use mcdns_engine::{Engine, compat::Update};
use mcdns_model::{
    Timestamp,
    zone_serial::{HexDigest, PublishedSerial},
};
use mcdns_state::{Recovered, StateDirectory, internal};
use serde::{Deserialize, Serialize};

use crate::Catalog;

/// The annotation that the leader writes on a Domain: a serial, and the digest of the content that it stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "PublishedSerial", into = "PublishedSerial")]
pub struct Published {
    /// SOA serial.
    pub serial: Serial,
    /// Digest of everything in the zone but the serial.
    pub digest: u128,
}

impl Published {
    /// The digest as it is written.
    pub fn digest_text(&self) -> String {
        HexDigest(self.digest).to_string()
    }
}

impl From<Published> for PublishedSerial {
    fn from(published: Published) -> Self {
        Self { serial: published.serial, digest: HexDigest(published.digest), strong_digest: None }
    }
}

impl From<PublishedSerial> for Published {
    fn from(published: PublishedSerial) -> Self {
        Self { serial: published.serial, digest: published.digest.0 }
    }
}

impl Catalog {
    /// Like [`Catalog::recover_from`], with the earlier form of `Recovered`.
    pub fn recover(&mut self, state: Arc<StateDirectory>, recovered: &mut Recovered) {
        let notes = take(&mut recovered.notes);
        let differences = take(&mut recovered.differences);
        let serials = recovered.serials.clone();
        let history = recovered.history.clone();
        let mut successor = internal::Recovered { objects: Vec::new(), notes, serials, history, differences };
        self.recover_from(state, &mut successor);
        recovered.notes = successor.notes;
        recovered.differences = successor.differences;
    }

    /// Like [`Catalog::commit_update`], with the earlier form of `Update`.
    pub fn commit(
        &mut self,
        engine: &mut Engine,
        update: &mut Update,
        lag: bool,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        let mut successor = (&*update).into();
        let result = self.commit_update(engine, &mut successor, lag, now);
        *update = successor.into();
        result
    }

    /// Applies the generations that Domains are annotated with, by Domain name.
    pub fn see_published(
        &mut self,
        engine: &mut Engine,
        seen: Vec<(String, Option<Published>)>,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        let seen = seen.into_iter().map(|(domain, published)| (domain, published.map(Into::into)));
        self.see_annotations(engine, seen.collect(), now)
    }

    /// Takes the annotations that the leader must now write, by Domain name.
    pub fn take_due_serials(&mut self, engine: &Engine, now: Timestamp) -> Vec<(String, Published)> {
        let due = self.take_due_annotations(engine, now);
        due.into_iter().map(|(domain, published)| (domain, published.into())).collect()
    }
}
