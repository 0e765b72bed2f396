//! The random name in a hosted zone, at and below which a run writes.

use std::{
    fmt, mem,
    str::FromStr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Error, Result, ensure};
use battery::Subject;
use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_plan::{ManagerId, RecordSet};
use mcdns_publish::{PublishError, Publisher, lease::is_lease_label};
use mcdns_route53::direct::{ChangeAction, DirectZone, RawSet};
use serde_json::Value;

/// No case has more record sets at a time.
pub(crate) const MAX_SETS: usize = 350;
/// The start of a transcript's line about a failure.
pub(crate) const FAILED: &str = "failed: ";
const LABEL_PREFIX: &str = "mcdns-test-";

/// The random label of a run. No other label parses, so `--clean` cannot delete a user's names.
#[derive(Clone, Copy)]
pub(crate) struct RunId(u64);

impl RunId {
    pub(crate) fn random() -> Result<Self> {
        getrandom::u64().map(Self).map_err(Error::msg)
    }
}

impl FromStr for RunId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let run = text.strip_prefix(LABEL_PREFIX).and_then(|digits| u64::from_str_radix(digits, 16).ok()).map(Self);
        run.filter(|run| run.to_string() == text)
            .ok_or_else(|| format!("expected the label that the run printed: {LABEL_PREFIX} and 16 hexadecimal digits"))
    }
}

impl fmt::Display for RunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{LABEL_PREFIX}{:016x}", self.0)
    }
}

/// The names of one run, at AWS or in the model.
pub(crate) struct Sandbox {
    pub(crate) zone: DirectZone,
    pub(crate) run: RunId,
    pub(crate) apex: OwnerName,
    section: Value,
    /// What the current case has observed.
    transcript: Mutex<Vec<String>>,
}

impl Sandbox {
    pub(crate) async fn open(section: Value, run: RunId) -> Result<Self> {
        let zone = DirectZone::open(&section).await.map_err(Error::msg)?;
        let apex = zone.name.child(run.to_string().as_bytes())?;
        Ok(Self { zone, run, apex, section, transcript: Mutex::default() })
    }

    /// Reads the whole zone, so that the cleanup does not depend on the order that the model assumes.
    pub(crate) async fn list(&self) -> Result<Vec<RawSet>, PublishError> {
        let mut sets = self.zone.list().await?;
        sets.retain(|set| set.owner().is_some_and(|owner| owner.is_at_or_below(&self.apex)));
        Ok(sets)
    }

    /// Deletes the run's record sets, and succeeds once a listing shows none.
    pub(crate) async fn clear(&self) -> Result<()> {
        // The later attempts delete sets one by one, so that a refused set keeps no other.
        for batch_size in [100, 100, 1] {
            if self.try_clear(batch_size).await.is_ok() {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        self.try_clear(1).await
    }

    async fn try_clear(&self, batch_size: usize) -> Result<()> {
        let mut sets = self.list().await?;
        sets.sort_by_key(|set| !set.is_alias());
        let mut cause = "deleted record sets are still listed".to_owned();
        for batch in sets.chunks(batch_size) {
            match self.zone.change(batch.iter().map(|set| (ChangeAction::Delete, set.clone())).collect()).await {
                Ok(_) => {}
                Err(PublishError::Refused { words, .. }) => cause = words,
                Err(error) => return Err(error.into()),
            }
        }
        ensure!(sets.is_empty() || self.list().await?.is_empty(), cause);
        Ok(())
    }

    /// Adds a line to the transcript, without the zone's ID, which differs in the model.
    pub(crate) fn note(&self, line: &str) {
        self.transcript.lock().unwrap_or_else(PoisonError::into_inner).push(line.replace(&self.zone.id, "ZONE"));
    }

    /// Fails the current case if the result is an error.
    pub(crate) fn check<T>(&self, result: Result<T, impl fmt::Display>) -> Option<T> {
        result.inspect_err(|error| self.note(&format!("{FAILED}{error}"))).ok()
    }

    /// Adds the stored record sets to the transcript. A lease is left out, because its value counts requests.
    pub(crate) async fn note_sets(&self, step: &str) {
        for set in self.check(self.list().await).unwrap_or_default() {
            if !set.owner().is_some_and(|owner| owner.labels().any(is_lease_label)) {
                self.note(&format!("{step}: {set}"));
            }
        }
    }

    pub(crate) fn take_transcript(&self) -> Vec<String> {
        mem::take(&mut self.transcript.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Subject for Sandbox {
    fn apex(&self) -> OwnerName {
        self.apex.clone()
    }

    fn publisher(&self, manager: &ManagerId) -> Arc<dyn Publisher> {
        mcdns_route53::open("aws", &[self.apex()], manager, &self.section).expect("`open` checked the settings")
    }

    fn put_foreign<'a>(&'a self, owner: &'a OwnerName, set: RecordSet) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let Some(set) = self.check(RawSet::encode(owner, &set)) else { return false };
            self.check(self.zone.change(vec![(ChangeAction::Upsert, set)]).await).is_some()
        })
    }

    fn sets<'a>(&'a self, owner: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>> {
        Box::pin(async move {
            let all = self.check(self.list().await).unwrap_or_default();
            let at_owner = all.iter().filter(|set| set.owner().as_ref() == Some(owner));
            let mut sets: Vec<_> = at_owner.filter_map(|set| self.check(set.decode())).collect();
            sets.sort();
            sets
        })
    }

    /// With their ownership records, these names fill more than one page of a listing.
    fn many(&self) -> usize {
        160
    }

    /// A running mcdns with the same manager would delete the records of a case.
    fn manager_id(&self, name: &str) -> String {
        format!("{}-{name}", self.run)
    }

    /// Each wait takes up to a minute at AWS.
    fn awaits_receipts(&self) -> bool {
        false
    }
}
