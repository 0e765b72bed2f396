//! With `managedHealthChecks`, Route 53 runs a TrafficPolicy's health check itself, so that failover works while mcdns
//! is down. This module creates, tags and deletes those Route 53 health checks.
//!
//! ```text
//!   read: list the zone's checks ─► apply: create the missing ones, then change the sets ─► maintain: delete, tag
//! ```
//!
//! These are the *managed* checks. A record set refers to its check by a *description*: the check's settings as one
//! line of text.
//!
//! mcdns owns a check if its `CallerReference` starts with a hash of the installation's manager ID, the hosted zone and
//! the apex. The call that creates a check also sets the reference, so a crash cannot leave an unrecognised check. Tags
//! are only informative. A reference ends in a random part, because AWS does not allow its reuse.
//!
//! Record changes do not depend on the calls for checks. If the checks cannot be listed, the last listing stays in use.
//!
//! A check is deleted only if no record set in the hosted zone uses it, and the change that removed its last use has
//! propagated.
//!
//! `DeleteHealthCheck` cannot be made conditional, so a delayed call could delete a check that another linked site has
//! begun to use. A site therefore first *retires* the check: it lists the ID in the *publishing lease*, the TXT record
//! that says which site may write, and no later holder of the lease uses that check.

mod calls;
mod config;
mod creation;
mod unlisted;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{MutexGuard, PoisonError},
    time::Duration,
};

use aws_sdk_route53::types::{HealthCheck, ResourceRecordSet};
use mcdns_dns::OwnerName;
use mcdns_model::collections::{CollectBTree as _, SortedMap, SortedSet, StableSort as _};
use mcdns_plan::{Change, CurrentZone, Group, RecordSet};
use mcdns_publish::{Batch, Leadership, PublishError};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

pub(crate) use self::config::{of_address, of_host};
use crate::{
    Route53,
    client::MAX_TAG_RESOURCES,
    error::ApiError,
    limiter::Urgency,
    quotas::Kind,
    read::{self, ParsedZone},
    wire::HEALTH_CHECK,
};

/// The property with the description of a set's managed check.
pub(crate) const MANAGED_CHECK: &str = "mcdns/health-check";
/// The prefix of the set identifier of every record set with a managed check. It lets mcdns find and clean up the
/// checks after `managedHealthChecks` is turned off.
pub(crate) const CHECKED: &str = "checked/";
/// Followed by the ID, this is the description of a check that a set uses, but that could not be listed.
const UNLISTED: &str = "unlisted id=";
const MANAGER_TAG: &str = "mcdns.io/manager";
/// How long to wait before retrying a creation that Route 53 has refused. Retries are costly: at the quota, each may
/// create some of a name's checks and then delete them again.
const REFUSAL_LIFETIME: Duration = Duration::from_mins(30);
/// The maximum number of deletions between two steps of the publishing loop, which waits for them.
const MAX_DELETIONS: usize = 10;
/// The pause of creations or deletions after one was throttled.
const PAUSE: Duration = Duration::from_secs(2);
/// How long maintenance keeps the publishing loop waiting when it cannot make a call yet.
const POLL: Duration = Duration::from_millis(50);

/// The managed checks of one zone.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    /// The ID of the hosted zone that the checks belong to.
    hosted_zone: String,
    /// The IDs of all existing checks.
    existing: BTreeSet<String>,
    /// The ID to use for each description. Two leaders may have created the same check; the duplicate becomes unused.
    ids: BTreeMap<String, String>,
    tagged: BTreeSet<String>,
    /// The IDs that the publishing lease lists as retired. They are never in `ids`.
    retired: BTreeSet<String>,
    /// The checks that must not be deleted, because sets of other writers or sets with an explicit check ID used them
    /// at the last read.
    pinned: BTreeSet<String>,
    /// Why the last listing has failed. Until one succeeds, no check is created or deleted.
    list_error: Option<String>,
    /// When and why Route 53 refused to create a check, by description. The key `None` applies to all checks.
    refusals: SortedMap<Option<String>, (Instant, String)>,
    /// The Route 53 change ID of the last batch that stopped using a check. Deletions wait until it has propagated.
    released_by: Option<String>,
    /// A creation got no response, so a check may exist that is not known.
    is_incomplete: bool,
    needs_maintenance: bool,
}

/// The description of each managed check, by ID.
#[derive(Debug, Default)]
pub(crate) struct Descriptions {
    by_id: BTreeMap<String, String>,
    /// Whether the last listing has failed, so that `by_id` may lack checks.
    is_partial: bool,
}

impl Descriptions {
    /// Replaces the ID of a set's managed check by its description. If the user gave the ID explicitly in a
    /// DNSEndpoint, the ID stays.
    pub(crate) fn describe(&self, set: &mut RecordSet) {
        let is_checked = set.identifier.as_ref().is_some_and(|identifier| identifier.starts_with(CHECKED));
        let id = set.properties.get(HEALTH_CHECK).filter(|_| is_checked);
        let Some(id) = id else { return };
        let description = match self.by_id.get(id) {
            Some(description) => description.clone(),
            None if self.is_partial => format!("{UNLISTED}{id}"),
            None => return,
        };
        set.properties.remove(HEALTH_CHECK);
        set.properties.insert(MANAGED_CHECK.to_owned(), description);
    }
}

impl Checks {
    /// The ID for each description.
    pub(crate) fn ids(&self) -> &BTreeMap<String, String> {
        &self.ids
    }

    /// Returns the reason why a group's checks cannot be listed or created, if there is one.
    pub(crate) fn unavailable_reason(&self, group: &Group) -> Option<String> {
        descriptions(group).filter(|description| !self.ids.contains_key(*description)).find_map(|description| {
            let refusals = [None, Some(description.clone())].into_iter().filter_map(|key| self.refusals.get(&key));
            let mut refusals = refusals.filter(|(at, _)| at.elapsed() < REFUSAL_LIFETIME);
            self.list_error.as_ref().or(refusals.next().map(|(_, why)| why)).cloned()
        })
    }

    /// Protects from deletion the checks that are used by sets of other writers, or by sets with an explicit check ID.
    fn pin(&mut self, sets: &[ResourceRecordSet], zone: &CurrentZone, known: &Descriptions) {
        let owned = zone
            .ours()
            .filter_map(|name| zone.names.get(name))
            .flat_map(|current_name| descriptions(&current_name.group));
        let mut uses: SortedMap<&String, usize> = SortedMap::new();
        for description in owned {
            *uses.entry(description).or_default() += 1;
        }
        let ids = sets.iter().filter_map(ResourceRecordSet::health_check_id).filter(|id| {
            let left = known.by_id.get(*id).and_then(|description| uses.get_mut(description)).filter(|left| **left > 0);
            left.map(|left| *left -= 1).is_none()
        });
        self.pinned = ids.map(str::to_owned).collect_btree();
    }

    /// Replaces the cache with a new listing. A description keeps its ID as long as that check exists.
    fn replace(&mut self, mut listed: Vec<HealthCheck>) {
        let in_use: BTreeSet<String> = std::mem::take(&mut self.ids).into_values().collect_btree();
        listed.stable_sort_by_key(|check| (in_use.contains(&check.id), check.id.clone()));
        let described = |check: &HealthCheck| Some((config::describe(check.health_check_config()?)?, check.id.clone()));
        self.ids =
            listed.iter().filter(|check| !self.retired.contains(&check.id)).filter_map(described).collect_btree();
        self.existing = listed.into_iter().map(|check| check.id).collect_btree();
        self.retired.retain(|id| self.existing.contains(id));
        self.tagged.retain(|id| self.existing.contains(id));
        self.refusals.retain(|_, (at, _)| at.elapsed() < REFUSAL_LIFETIME);
        (self.list_error, self.is_incomplete, self.needs_maintenance) = (None, false, true);
    }

    fn retire(&mut self, ids: impl IntoIterator<Item = String>) {
        self.retired.extend(ids);
        self.ids.retain(|_, id| !self.retired.contains(id));
    }

    /// The next checks to delete. Retired ones come first, so that few are retired at any time.
    fn unused(&self, zone: &CurrentZone) -> Vec<String> {
        let sets = zone.names.values().flat_map(|current_name| current_name.group.sets());
        let used: SortedSet<&str> = sets.filter_map(|set| managed_id(set, &self.ids)).collect();
        let all = self.existing.intersection(&self.retired).chain(self.existing.difference(&self.retired));
        all.filter(|id| !used.contains(&id.as_str()) && !self.pinned.contains(*id))
            .take(MAX_DELETIONS)
            .cloned()
            .collect()
    }
}

impl Route53 {
    pub(crate) fn checks(&self) -> MutexGuard<'_, SortedMap<OwnerName, Checks>> {
        self.checks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_checks<T>(&self, apex: &OwnerName, change: impl FnOnce(&mut Checks) -> T) -> T {
        change(self.checks().entry(apex.clone()).or_default())
    }

    /// The descriptions of a zone's checks, as far as they are known.
    pub(crate) fn descriptions(&self, apex: &OwnerName) -> Descriptions {
        self.with_checks(apex, |checks| Descriptions {
            by_id: checks.ids.iter().map(|(text, id)| (id.clone(), text.clone())).collect_btree(),
            is_partial: checks.list_error.is_some(),
        })
    }

    /// Parses the record sets of a zone and lists its checks. It makes no call if managed checks are off and none
    /// remain.
    pub(crate) async fn parse_zone(
        &self,
        apex: &OwnerName,
        hosted_zone: &str,
        sets: &[ResourceRecordSet],
    ) -> ParsedZone {
        let is_checked = |set: &ResourceRecordSet| set.set_identifier().is_some_and(|one| one.starts_with(CHECKED));
        let has_some = self.with_checks(apex, |checks| !checks.existing.is_empty());
        if !(self.settings.managed_health_checks || has_some || sets.iter().any(is_checked)) {
            return read::parse_zone(&self.registry, apex, sets, &Descriptions::default());
        }
        let _guard = self.checking.lock().await;
        self.with_checks(apex, |checks| {
            hosted_zone.clone_into(&mut checks.hosted_zone);
            checks.retire(self.retired_checks(apex, sets));
        });
        if let Err(error) = self.list_checks(Urgency::Background, apex).await {
            let error = error.into_publish_error(apex);
            warn!(publisher = self.name, zone = %apex, %error, "cannot list health checks");
        }
        let known = self.descriptions(apex);
        let parsed = read::parse_zone(&self.registry, apex, sets, &known);
        self.with_checks(apex, |checks| checks.pin(sets, &parsed.current, &known));
        parsed
    }

    /// Lists the zone's checks, or records why that is impossible.
    async fn list_checks(&self, urgency: Urgency, apex: &OwnerName) -> Result<(), ApiError> {
        let mut listed = match self.account.health_checks(urgency).await {
            Ok(listed) => listed,
            // The caller tries again after a pause.
            Err(error @ ApiError::Throttled(_)) if urgency == Urgency::Change => return Err(error),
            Err(error) => {
                let why = format!("health checks cannot be listed: {}", error.clone().into_publish_error(apex));
                self.with_checks(apex, |checks| checks.list_error = Some(why));
                return Err(error);
            }
        };
        self.with_checks(apex, |checks| {
            let managers = self.settings.ownership.former_owners.iter().map(String::as_str);
            let managers = managers.chain([self.manager.as_str()]);
            let prefixes: Vec<String> = managers.map(|one| reference_prefix(one, &checks.hosted_zone, apex)).collect();
            listed.retain(|check| prefixes.iter().any(|prefix| check.caller_reference.starts_with(prefix)));
            checks.replace(listed);
        });
        Ok(())
    }

    /// Schedules the deletion of unused checks if a batch has stopped using any. `receipt` is the batch's Route 53
    /// change ID.
    pub(crate) fn release_checks(&self, batch: &Batch, receipt: Option<&String>) {
        let releases = |change: &Change| {
            let kept: SortedSet<&String> = change.after().into_iter().flat_map(descriptions).collect();
            change.before().is_some_and(|before| descriptions(&before.group).any(|one| !kept.contains(one)))
        };
        if batch.changes.iter().any(releases) {
            self.with_checks(&batch.apex, |checks| {
                checks.needs_maintenance = true;
                checks.released_by = receipt.cloned().or(checks.released_by.take());
            });
        }
    }

    /// Deletes some unused checks, or tags checks that are in use. Returns whether to call again at once. After an
    /// error, maintenance stops until the zone is next read.
    pub(crate) async fn maintain_checks(
        &self,
        apex: &OwnerName,
        zone: &CurrentZone,
        leadership: &dyn Leadership,
    ) -> bool {
        if !self.checks().get(apex).is_some_and(|checks| checks.needs_maintenance && checks.list_error.is_none()) {
            return false;
        }
        let Some(_guard) = self.checking.try_lock().ok().filter(|_| self.has_spare(Kind::DeleteCheck)) else {
            sleep(POLL).await;
            return true;
        };
        let progress = self.maintain_some(apex, zone, leadership).await.unwrap_or_else(|error| {
            if matches!(error, ApiError::Throttled(_)) {
                self.account.limiter.pause(Kind::DeleteCheck, PAUSE);
                return Progress::More;
            }
            let error = error.into_publish_error(apex);
            warn!(publisher = self.name, zone = %apex, %error, "cannot delete or tag health checks");
            Progress::Done
        });
        self.with_checks(apex, |checks| checks.needs_maintenance = progress != Progress::Done);
        progress == Progress::More
    }

    fn has_spare(&self, kind: Kind) -> bool {
        self.account.limiter.time_until_spare(kind, 1).is_zero()
    }

    async fn maintain_some(
        &self,
        apex: &OwnerName,
        zone: &CurrentZone,
        leadership: &dyn Leadership,
    ) -> Result<Progress, ApiError> {
        if self.with_checks(apex, |checks| checks.is_incomplete) {
            self.list_checks(Urgency::Change, apex).await?;
        }
        if let Some(change) = self.with_checks(apex, |checks| checks.released_by.clone()) {
            // If the change's status cannot be polled, assume that the change has propagated.
            match self.account.in_sync(Urgency::Change, &change).await {
                Ok(false) => return Ok(Progress::Waiting),
                Err(error @ ApiError::Throttled(_)) => return Err(error),
                _ => self.with_checks(apex, |checks| checks.released_by = None),
            }
        }
        let unused = self.with_checks(apex, |checks| checks.unused(zone));
        if let Some(fence) = leadership.fence().filter(|_| !unused.is_empty()) {
            let mut retired = self.with_checks(apex, |checks| &checks.retired & &checks.existing);
            retired.extend(unused.iter().cloned());
            let renewal = fence.renew(Some(retired)).await;
            // A renewal whose response was lost may still have been stored, so treat the checks as retired then too.
            if fence.is_leased() && renewal != Err(PublishError::NotLeader) {
                self.with_checks(apex, |checks| checks.retire(unused.iter().cloned()));
            }
            renewal.map_err(ApiError::Lease)?;
        }
        for (index, id) in unused.iter().enumerate() {
            // Stop when the rate limit is reached. Always delete one check, or the lease renewal above could use up the
            // only available request in every round.
            if index > 0 && !self.has_spare(Kind::DeleteCheck) {
                break;
            }
            if !leadership.holds() {
                return Ok(Progress::Done);
            }
            // Forget the check before the call. If the response is lost, the check may be gone, and must not be used
            // before the next listing.
            self.with_checks(apex, |checks| {
                checks.ids.retain(|_, other| other != id);
                checks.existing.remove(id);
                checks.is_incomplete = true;
            });
            self.account.limiter.spend(Kind::DeleteCheck);
            self.account.delete_health_check(id).await?;
            self.with_checks(apex, |checks| checks.is_incomplete = false);
            info!(publisher = self.name, zone = %apex, id, "health check deleted");
        }
        if !unused.is_empty() {
            return Ok(Progress::More);
        }
        let untagged: BTreeMap<String, String> = self.with_checks(apex, |checks| {
            let untagged = checks.ids.iter().filter(|(_, id)| !checks.tagged.contains(*id));
            untagged.take(MAX_TAG_RESOURCES).map(|(description, id)| (id.clone(), description.clone())).collect_btree()
        });
        if untagged.is_empty() {
            return Ok(Progress::Done);
        }
        let ids: Vec<String> = untagged.keys().cloned().collect();
        let tagged = self.account.health_checks_with_tag(&ids, MANAGER_TAG).await?;
        for (id, description) in untagged {
            if !leadership.holds() {
                return Ok(Progress::Done);
            }
            if !tagged.contains(&id) {
                // A tag's value is short, and cannot hold every character of a path.
                let summary = description.split(' ').take(2).collect::<Vec<_>>().join(" ");
                let (name, apex) = (format!("mcdns {summary:.200}"), apex.to_string());
                let tags = [("Name", &*name), (MANAGER_TAG, self.manager.as_str()), ("mcdns.io/zone", &*apex)];
                self.account.tag_health_check(&id, &tags).await?;
            }
            self.with_checks(apex, |checks| checks.tagged.insert(id));
            if !self.has_spare(Kind::Requests) {
                break;
            }
        }
        Ok(Progress::More)
    }
}

/// What is left after a round of maintenance.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Done,
    /// The next round can start at once.
    More,
    /// A change has not propagated yet.
    Waiting,
}

/// The descriptions of a group's checks, except the unlisted ones.
fn descriptions(group: &Group) -> impl Iterator<Item = &String> {
    let all = group.sets().iter().filter_map(|set| set.properties.get(MANAGED_CHECK));
    all.filter(|description| !description.starts_with(UNLISTED))
}

/// The ID of a set's managed check, given the ID for each description.
pub(crate) fn managed_id<'a>(set: &'a RecordSet, ids: &'a BTreeMap<String, String>) -> Option<&'a str> {
    let description = set.properties.get(MANAGED_CHECK)?;
    description.strip_prefix(UNLISTED).or_else(|| ids.get(description).map(String::as_str))
}

/// The start of the caller references of a zone's checks. With the random part, they have 55 of 64 possible characters.
fn reference_prefix(manager: &str, hosted_zone: &str, apex: &OwnerName) -> String {
    let digest = Sha256::digest(format!("{manager} {hosted_zone} {apex}"));
    format!("mcdns-{:032x}-", digest[..16].iter().fold(0, |hash, octet| hash << 8 | u128::from(*octet)))
}
