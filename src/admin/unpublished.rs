//! Finds the failovers that are in this server's answers, but have not reached a provider.

use std::collections::HashSet;

use mcdns_dns::OwnerName;
use mcdns_engine::ServedView;
use mcdns_model::{RecordId, Timestamp, collections::SortedMap, units::clock_time};
use mcdns_publish::Lag;
use mcdns_runtime::{now, plural};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Admin, error::Result, text::verb};

/// The failovers that have not reached the provider of one publisher.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnpublishedFailovers {
    /// The name of the publisher.
    pub publisher: String,
    /// The number of workloads.
    pub workloads: usize,
    /// When the first of them failed over, in milliseconds since 1970.
    #[schema(value_type = i64)]
    pub since: Timestamp,
    /// The same in one sentence.
    pub message: String,
}

/// The unpublished failovers of all publishers.
#[derive(Default)]
pub(crate) struct Unpublished {
    pub(crate) by_publisher: Vec<UnpublishedFailovers>,
    /// The records whose failed pool is still published, or may be.
    pub(crate) records: HashSet<RecordId>,
    /// Whether the records of some provider are not known.
    pub(crate) is_uncertain: bool,
}

/// A record, and when it failed over.
type Failover = (RecordId, Timestamp);

impl Unpublished {
    /// With a namespace, only its workloads count.
    pub(crate) async fn read(admin: &Admin, namespace: Option<&str>) -> Result<Self> {
        let Some(publishing) = admin.runtime.publishing() else { return Ok(Self::default()) };
        let mut lags = SortedMap::<String, Vec<_>>::new();
        for (publisher, apex, lag) in publishing.lags() {
            lags.entry(publisher).or_default().push((apex, lag));
        }
        if lags.is_empty() {
            return Ok(Self::default());
        }
        let failovers = failovers(admin, namespace);
        if failovers.is_empty() {
            return Ok(Self::default());
        }
        let views = publishing.views().clone();
        let unpublished = admin.view(move |state| {
            let mut unpublished = Self::default();
            for (publisher, zones) in lags {
                if let Some(view) = views.engine(state.engine(), &publisher) {
                    unpublished.add(publisher, &view, &zones, &failovers);
                }
            }
            unpublished
        });
        unpublished.await
    }

    fn add(&mut self, publisher: String, view: &ServedView<'_>, zones: &[(OwnerName, Lag)], failovers: &[Failover]) {
        let mut waiting = Vec::new();
        let mut is_known = true;
        let lagging = lagging_records(view, zones);
        for (record, since) in failovers {
            let is_unread = is_in_unread_zone(record, view, zones);
            if !is_unread && !lagging.contains(record) {
                continue;
            }
            is_known &= !is_unread;
            self.records.insert(record.clone());
            waiting.push((record.without_host(), *since));
        }
        let Some(since) = waiting.iter().map(|(_, since)| *since).min() else { return };
        self.is_uncertain |= !is_known;
        let workloads = waiting.into_iter().map(|(workload, _)| workload).collect::<HashSet<_>>().len();
        let count = plural(workloads, "failover");
        let time = clock_time(since, now());
        let message = if is_known {
            format!("{count} {} not yet at publisher {publisher} (since {time})", verb(workloads, ["is", "are"]))
        } else {
            format!("{count} may not be at publisher {publisher} yet, whose records cannot be read (since {time})")
        };
        self.by_publisher.push(UnpublishedFailovers { publisher, workloads, since, message });
    }
}

fn failovers(admin: &Admin, namespace: Option<&str>) -> Vec<Failover> {
    let monitor = admin.monitor();
    let records = monitor.health.records.iter();
    let selected = records.filter(|(key, _)| namespace.is_none_or(|namespace| *key.name.namespace == *namespace));
    selected.filter_map(|(key, record)| record.failed_over_at().map(|since| (key.clone(), since))).collect()
}

/// Returns the records with a name that a provider is known to lag at. That includes a level which has become a CNAME.
fn lagging_records(view: &ServedView<'_>, zones: &[(OwnerName, Lag)]) -> HashSet<RecordId> {
    let mut records = HashSet::new();
    for (_, lag) in zones {
        if let Lag::Names(names) = lag {
            records.extend(names.iter().filter_map(|name| view.owner_of(name)));
        }
    }
    records
}

/// Whether the record has a name in a zone whose records at the provider are not known.
fn is_in_unread_zone(record: &RecordId, view: &ServedView<'_>, zones: &[(OwnerName, Lag)]) -> bool {
    zones.iter().any(|(apex, lag)| *lag == Lag::Unknown && view.names_by_zone(record).contains_key(apex))
}
