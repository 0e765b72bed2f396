//! Notices changes by other writers in the listings that surround each write.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    time::Duration,
};

use futures::stream::{self, BoxStream, StreamExt as _};
use mcdns_plan::Content;
use mcdns_publish::{Drift, PublishError, lease::is_lease_label};

use crate::{Webhook, wire::Listing};

/// The shortest time between two comparisons that other writers cause.
const INTERVAL: Duration = Duration::from_mins(1);

impl Webhook {
    /// Reports drift if a listing differs from the last one, and this publisher has written nothing in between.
    pub(crate) fn note_listing(&self, listing: &Listing) {
        let mut digest = 0_u64;
        for (owner, set, _) in listing.sets.iter().filter(|(owner, ..)| !owner.labels().any(is_lease_label)) {
            let mut hasher = DefaultHasher::new();
            (owner, set.record_type.0, &set.identifier, &set.properties).hash(&mut hasher);
            match &set.content {
                Content::Data(data) => data.hash(&mut hasher),
                Content::Alias(target) => target.hash(&mut hasher),
            }
            // Providers list their records in any order.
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
