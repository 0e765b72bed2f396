//! Detects drift: changes that other writers make at the provider. The webhook protocol has no watch, so this module
//! compares the listings of all records that are fetched before and after each write anyway.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    time::Duration,
};

use futures::stream::{self, BoxStream, StreamExt as _};
use mcdns_plan::Content;
use mcdns_publish::{Drift, PublishError, lease::is_lease_label};

use crate::{Webhook, wire::Listing};

/// The minimum time between two drift events, each of which makes the publishing loop read the whole zone.
const INTERVAL: Duration = Duration::from_mins(1);

impl Webhook {
    /// Reports drift if a listing differs from the last one, and this publisher has written nothing in between.
    pub(crate) fn detect_drift(&self, listing: &Listing) {
        let mut digest = 0_u64;
        for (owner, set, _) in listing.sets.iter().filter(|(owner, ..)| !owner.labels().any(is_lease_label)) {
            let mut hasher = DefaultHasher::new();
            (owner, set.record_type.0, &set.identifier, &set.properties).hash(&mut hasher);
            match &set.content {
                Content::Data(data) => data.hash(&mut hasher),
                Content::Alias(target) => target.hash(&mut hasher),
            }
            // Add up the hashes, so that the order in which the provider lists its records does not matter.
            digest = digest.wrapping_add(hasher.finish());
        }
        if self.state().digest.replace(digest).is_some_and(|last| last != digest) {
            self.drift.send_replace(());
        }
    }

    pub(crate) fn watch_drift(&self) -> BoxStream<'static, Result<Drift, PublishError>> {
        let events = stream::unfold((self.drift.subscribe(), Duration::ZERO), |(mut drift, pause)| async move {
            tokio::time::sleep(pause).await;
            drift.changed().await.ok()?;
            Some((Ok(Drift::Zone), (drift, INTERVAL)))
        });
        events.boxed()
    }
}
