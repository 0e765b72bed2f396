//! Access to a hosted zone without ownership records or plans, for `cargo xtask aws`.

use std::{fmt, sync::Arc, time::Duration};

pub use aws_sdk_route53::types::ChangeAction;
use aws_sdk_route53::types::{Change, ResourceRecordSet};
use mcdns_dns::OwnerName;
use mcdns_plan::RecordSet;
use mcdns_publish::PublishError;

use crate::{client::Account, limiter::Urgency, settings::Settings, wire};

/// A hosted zone. It shares credentials and rate limits with the publishers that have the same settings.
pub struct DirectZone {
    /// The hosted zone ID, without `/hostedzone/`.
    pub id: String,
    /// The apex of the zone.
    pub name: OwnerName,
    /// Whether only VPCs can query it.
    pub is_private: bool,
    account: Arc<Account>,
}

/// A record set in the API's representation.
#[derive(Debug, Clone)]
pub struct RawSet(ResourceRecordSet);

impl DirectZone {
    /// Opens the hosted zone in the section's `zoneIds`.
    pub async fn open(section: &serde_json::Value) -> Result<Self, String> {
        let settings =
            Settings::read(section).map_err(|errors| mcdns_publish::SettingError::texts(errors).join("\n"))?;
        let account = Account::of(&settings);
        let zones = account.zones(&settings.zone_ids, Duration::ZERO).await;
        let zones = zones.map_err(|error| error.into_publish_error(&OwnerName::root()).to_string())?;
        let zone = zones.iter().find(|zone| settings.zone_ids.contains(&zone.id));
        let zone = zone.ok_or("the account has no such zone; `aws route53 list-hosted-zones` shows the IDs")?;
        Ok(Self { id: zone.id.clone(), name: zone.name.clone(), is_private: zone.private, account })
    }

    /// Lists all record sets.
    pub async fn list(&self) -> Result<Vec<RawSet>, PublishError> {
        let sets = self.account.sets(&self.id).await.map_err(|error| error.into_publish_error(&self.name))?;
        Ok(sets.into_iter().map(RawSet).collect())
    }

    /// Sends one change batch, and returns its ID.
    pub async fn change(&self, changes: Vec<(ChangeAction, RawSet)>) -> Result<String, PublishError> {
        let build = |(action, RawSet(set))| Change::builder().action(action).resource_record_set(set).build();
        let changes = changes.into_iter().map(build).collect::<Result<_, _>>();
        let changes = changes.map_err(|error| PublishError::Garbage { words: error.to_string() })?;
        self.account
            .change(Urgency::Background, &self.id, changes)
            .await
            .map_err(|error| error.into_publish_error(&self.name))
    }

    /// Whether a change has reached all name servers.
    pub async fn is_in_sync(&self, change: &str) -> Result<bool, PublishError> {
        self.account.in_sync(Urgency::Background, change).await.map_err(|error| error.into_publish_error(&self.name))
    }

    /// Waits for the writes that this process has begun.
    pub async fn finish_writes(&self) {
        drop(self.account.lock_zone(&self.id).await);
    }
}

impl RawSet {
    /// Encodes a set as the publisher does.
    pub fn encode(owner: &OwnerName, set: &RecordSet) -> Result<Self, String> {
        wire::encode(owner, set).map(Self)
    }

    /// Parses the set as the publisher does.
    pub fn decode(&self) -> Result<RecordSet, String> {
        wire::decode(&self.0)
    }

    /// The set's owner name, if that is valid.
    pub fn owner(&self) -> Option<OwnerName> {
        wire::parse_name(&self.0.name).ok()
    }

    /// Whether the set is an ALIAS record.
    pub fn is_alias(&self) -> bool {
        self.0.alias_target.is_some()
    }
}

impl fmt::Display for RawSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let set = &self.0;
        let mut values: Vec<&str> = set.resource_records().iter().map(|record| &*record.value).collect();
        values.extend(set.alias_target.iter().map(|alias| &*alias.dns_name));
        values.sort_unstable();
        let ttl = set.ttl.map_or_else(|| "ALIAS".to_owned(), |ttl| ttl.to_string());
        write!(f, "{} {ttl} {} {}", set.name, set.r#type, values.join(" / "))?;
        set.set_identifier.iter().try_for_each(|identifier| write!(f, "; {identifier}"))?;
        wire::properties(set).iter().try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}
