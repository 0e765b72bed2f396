//! Creates health checks without delaying record changes: a few per batch, and only while the rate limit has tokens.
//!
//! A record set refers to its check by a *description*: the check's settings as one line of text.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, RandomState},
    time::{Duration, SystemTime},
};

use aws_sdk_route53::types::HealthCheckType;
use mcdns_dns::OwnerName;
use mcdns_model::collections::{CollectBTree as _, SortedSet};
use mcdns_plan::Change;
use mcdns_publish::{Batch, Outcome, PublishError};
use tokio::time::{Instant, timeout};
use tracing::{info, warn};

use super::{PAUSE, config, descriptions, reference_prefix};
use crate::{Route53, error::ApiError, limiter::Urgency, quotas::Kind};

/// The maximum number of creations in one batch: enough for a dual-stack name in three clusters.
const MAX_CREATIONS: usize = 6;
/// The time that one batch may spend on creating checks.
const DEADLINE: Duration = Duration::from_secs(5);

impl Route53 {
    /// The number of distinct checks that these changes need, and that neither exist nor are in use.
    pub(crate) fn count_missing<'a>(
        &self,
        apex: &OwnerName,
        changes: impl Iterator<Item = &'a Change> + Clone,
    ) -> usize {
        let used = changes.clone().filter_map(Change::before).flat_map(|before| descriptions(&before.group));
        let needed: SortedSet<_> = changes.filter_map(Change::after).flat_map(descriptions).collect();
        let (used, checks): (SortedSet<_>, _) = (used.collect(), self.checks());
        let exists = |description: &str| checks.get(apex).is_some_and(|checks| checks.ids.contains_key(description));
        needed.difference(&used).filter(|description| !exists(description)).count()
    }

    /// How long the rate limit delays the creation of this many checks. Zero means that one batch can create them all
    /// now.
    pub(crate) fn time_to_create(&self, checks: usize) -> Duration {
        let time = || self.account.limiter.time_until_spare(Kind::CreateCheck, checks);
        match checks {
            0 => Duration::ZERO,
            1..=MAX_CREATIONS => time(),
            _ => time().max(PAUSE),
        }
    }

    /// Creates some of the checks that a batch needs. Returns the outcome of each change whose checks are still
    /// missing.
    pub(crate) async fn create_checks(&self, batch: &Batch) -> BTreeMap<OwnerName, Outcome> {
        let (apex, began) = (&batch.apex, Instant::now());
        let timed_out =
            |_| Err(PublishError::Unavailable { words: "creating health checks takes too long".to_owned() });
        let later =
            |wait| PublishError::Throttled { after: Some(wait), words: "waiting for a health check".to_owned() };
        let error = match timeout(DEADLINE, self.create_some(batch)).await.unwrap_or_else(timed_out) {
            Ok(()) => later(self.time_to_create(1).min(PAUSE)),
            Err(error @ (PublishError::NotLeader | PublishError::Denied { .. })) => error,
            Err(error) => {
                warn!(publisher = self.name, zone = %apex, %error, "health check not created; retrying");
                // Pause the creation of checks, but retry the names at once. During the pause they are published
                // without checks.
                self.account.limiter.pause(Kind::CreateCheck, PAUSE.max(began.elapsed() * 10));
                later(Duration::ZERO)
            }
        };
        self.with_checks(apex, |checks| {
            let groups = batch.changes.iter().filter_map(Change::after);
            let lacking = groups.filter(|group| descriptions(group).any(|one| !checks.ids.contains_key(one)));
            // If Route 53 has refused a name's check, report `Unknown`. The publishing loop then plans the name again,
            // this time without checks.
            let outcome =
                |group| checks.unavailable_reason(group).map_or_else(|| Outcome::Left(error.clone()), Outcome::Unknown);
            lacking.map(|group| (group.owner().clone(), outcome(group))).collect_btree()
        })
    }

    async fn create_some(&self, batch: &Batch) -> Result<(), PublishError> {
        let mut created = 0;
        for group in batch.changes.iter().filter_map(Change::after) {
            for description in descriptions(group) {
                if self.with_checks(&batch.apex, |checks| {
                    checks.ids.contains_key(description) || checks.unavailable_reason(group).is_some()
                }) {
                    continue;
                }
                if created == MAX_CREATIONS || !self.time_to_create(1).is_zero() {
                    return Ok(());
                }
                created += 1;
                self.account.limiter.spend(Kind::CreateCheck);
                self.create_check(batch, description).await?;
            }
        }
        Ok(())
    }

    /// Creates a check, or records why Route 53 refuses to.
    async fn create_check(&self, batch: &Batch, description: &String) -> Result<(), PublishError> {
        let (apex, _guard) = (&batch.apex, self.checking.lock().await);
        if self.with_checks(apex, |checks| checks.is_incomplete) {
            self.list_checks(Urgency::Change, apex).await.map_err(|error| error.into_publish_error(apex))?;
        }
        if self.with_checks(apex, |checks| checks.ids.contains_key(description)) {
            return Ok(());
        }
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let prefix = self.with_checks(apex, |checks| {
            (checks.is_incomplete, checks.needs_maintenance) = (true, true);
            reference_prefix(self.manager.as_str(), &checks.hosted_zone, apex)
        });
        let reference = format!("{prefix}{:016x}", RandomState::new().hash_one(SystemTime::now()));
        let config = config::parse(description);
        let created = match &config {
            Some(config) => self.account.create_health_check(&reference, config).await,
            None => Err(ApiError::Refused(vec![format!("`{description}` is incomplete")])),
        };
        let (refused, message) = match created {
            Ok(id) => {
                info!(publisher = self.name, zone = %apex, id, check = description, "health check created");
                if config.is_some_and(|config| config.r#type == HealthCheckType::Https) {
                    info!(publisher = self.name, id, "Route 53 checks with at most TLS 1.2; the target must accept it");
                }
                self.with_checks(apex, |checks| {
                    checks.is_incomplete = false;
                    checks.existing.insert(id.clone());
                    checks.ids.insert(description.clone(), id);
                });
                return Ok(());
            }
            Err(ApiError::Forbidden(message)) => (None, message),
            Err(ApiError::Refused(texts)) => {
                let message = texts.join("; ");
                ((!message.contains("TooManyHealthChecks")).then(|| description.clone()), message)
            }
            Err(error) => {
                let error = error.into_publish_error(apex);
                self.with_checks(apex, |checks| checks.is_incomplete = error.leaves_doubt());
                return Err(error);
            }
        };
        warn!(publisher = self.name, zone = %apex, check = description, words = message, "health check not created");
        let why = format!("a health check cannot be created: {message}");
        self.with_checks(apex, |checks| checks.refusals.insert(refused, (Instant::now(), why)));
        Ok(())
    }
}
