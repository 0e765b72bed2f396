//! Selects the site whose data is used for each cluster.
//!
//! Several sites may read one cluster, under the same name or under different names, and different clusters may share a
//! name. The UID of `kube-system` identifies a cluster, and one site's data about it is a *reading*. The reading with
//! the best [`Offer`] wins. Servers that have the same reports select the same clusters.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_engine::{OwnReading, Remote, RemoteCluster};
use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, Object, ObjectKey, Resource, Timestamp,
    check::{Finding, Reason, Severity},
    collections::{SortedMap, StableSort as _},
    member::{DataOrigin, Evidence, Offer, Recency, SiteOutage, choose},
    report::ListState,
    site::{Contact, SiteName},
};

use super::entries::SiteEntries;
use crate::{Peer, Roster};

/// One site's data about one cluster.
struct Reading<'a> {
    site: &'a SiteName,
    name: &'a ClusterName,
    object: &'a Arc<Object>,
    fact: &'a ClusterFact,
    /// Set while the site does not report on the cluster.
    outage: Option<SiteOutage>,
    offer: Offer<'a>,
}

impl<'a> Reading<'a> {
    /// `state` is the worst among the cluster's lists.
    fn new(
        site: &'a SiteName,
        name: &'a ClusterName,
        object: &'a Arc<Object>,
        is_observed: bool,
        state: ListState,
        outage: Option<SiteOutage>,
    ) -> Option<Self> {
        let Resource::Cluster(fact) = &object.resource else { return None };
        // If every site has lost contact with the cluster, the site that lost it last has the newest data.
        let recency = match (Evidence { site_outage: outage, ..Evidence::of(fact) }).conditions().ready {
            Some(Condition { status: ConditionStatus::True, .. }) => Recency::Now,
            Some(Condition { since: Some(since), .. }) => Recency::ReadyUntil(since),
            _ => Recency::Unknown,
        };
        let offer = Offer {
            origin: DataOrigin::Site(site),
            is_unobserved: !is_observed,
            is_partial: state == ListState::Unread,
            state,
            recency,
            is_agent: false,
        };
        Some(Self { site, name, object, fact, outage, offer })
    }
}

/// Whether a site is running and its newest report was accepted.
pub(super) fn is_reporting(peer: &Peer) -> bool {
    peer.contact == Contact::Heard && peer.refusal.is_none()
}

/// Returns the selected clusters of other sites, the local clusters that they replace, and findings about cluster
/// names.
pub(super) fn select_clusters(
    roster: &Roster,
    own: &BTreeMap<ClusterName, OwnReading>,
    sites: &SortedMap<SiteName, SiteEntries>,
) -> (Remote, Vec<Finding>) {
    let mut by_name: SortedMap<&ClusterName, Vec<Reading<'_>>> = SortedMap::new();
    let others =
        sites.iter().filter_map(|(site, entries)| Some(peer_readings(site, roster.peers().get(site)?, entries)));
    let own_readings = own
        .iter()
        .filter_map(|(name, own)| Reading::new(roster.name(), name, &own.object, own.is_observed, own.state, None));
    for reading in others.flatten().chain(own_readings) {
        by_name.entry(reading.name).or_default().push(reading);
    }
    let mut remote = Remote::default();
    let mut findings = Vec::new();
    let mut groups: Vec<Vec<Reading<'_>>> = by_name.into_values().collect();
    for group in &mut groups {
        findings.extend(resolve_name_collision(group));
        group.stable_sort_by_key(|reading| (reading.offer.rank(), reading.site));
    }
    groups.stable_sort_by_key(|group| (group[0].offer.rank(), group[0].site));
    let mut identified: SortedMap<&Arc<str>, &Reading<'_>> = SortedMap::new();
    remote.displaced.extend(own.keys().cloned());
    for group in &groups {
        let best = &group[0];
        // Anyone who can read a cluster knows its UID, so a UID from an agent must not displace another cluster.
        let identifier =
            group.iter().filter(|reading| reading.fact.identity.is_some()).min_by_key(|reading| reading.offer.is_agent);
        if let Some((identifier, identity)) =
            identifier.and_then(|reading| Some((reading, reading.fact.identity.as_ref()?)))
        {
            let first = identified.entry(identity).or_insert(identifier);
            if first.site != identifier.site {
                findings.push(different_names_finding(first, identifier));
                if first.offer.is_agent {
                    *first = identifier;
                } else if !identifier.offer.is_agent || group.iter().all(|reading| reading.offer.is_agent) {
                    continue;
                }
            }
        }
        // Servers must agree on the labels, so the local reading wins a tie only if it has those of the best one.
        let offers = group.iter().map(|reading| {
            let is_local = reading.site == roster.name() && reading.fact.labels == best.fact.labels;
            if is_local { Offer { origin: DataOrigin::Local, ..reading.offer } } else { reading.offer }
        });
        if choose(offers) == Some(DataOrigin::Local) {
            remote.displaced.remove(best.name);
        } else {
            let outage = best.outage.or_else(|| overdue_since(roster, group).map(SiteOutage::Overdue));
            let cluster = RemoteCluster { site: best.site.clone(), object: best.object.clone(), outage };
            remote.clusters.insert(best.name.clone(), cluster);
        }
        for other in group.iter().filter(|reading| !reading.offer.is_agent && group.len() > 1) {
            if other.fact.cordoned {
                remote.cordoned.insert(other.name.clone());
            }
            // A Karmada Remedy takes a cluster out of traffic like a cordon, but ends by itself. A site whose
            // heartbeats have stopped could not report that end, so its Remedy is ignored.
            let has_remedy =
                other.fact.is_under_traffic_control && roster.peers().get(other.site).is_none_or(is_reporting);
            if has_remedy {
                remote.under_traffic_control.insert(other.name.clone());
            }
        }
    }
    debug_assert!(
        own.keys().all(|name| remote.displaced.contains(name) || !remote.clusters.contains_key(name)),
        "each cluster has the data of one site"
    );
    (remote, findings)
}

/// Returns the readings in the report of another site.
fn peer_readings<'a>(
    site: &'a SiteName,
    peer: &'a Peer,
    entries: &'a SiteEntries,
) -> impl Iterator<Item = Reading<'a>> {
    entries.clusters().filter_map(move |(name, object, is_held)| {
        let key = ObjectKey::observed_member(name);
        let lists = peer.report.iter().filter_map(|report| report.scopes.get(&key.scope));
        let best_state =
            if is_reporting(peer) && peer.report.is_some() && !is_held { ListState::Current } else { ListState::Stale };
        let state = lists.flat_map(|scope| scope.lists.values().copied()).fold(best_state, ListState::max);
        let outage = match peer.contact {
            Contact::Silent(since) => Some(SiteOutage::Silent(since)),
            Contact::Leaderless(since) => Some(SiteOutage::Leaderless(since)),
            Contact::Heard => is_held.then_some(SiteOutage::NoLongerReported),
        };
        let mut reading = Reading::new(site, name, object, entries.get(&key).is_some(), state, outage)?;
        reading.offer.is_agent = entries.is_agent();
        reading.offer.is_partial |= reading.offer.is_agent && peer.link.namespaces.is_some();
        Some(reading)
    })
}

/// If different clusters share a name, keeps only the readings of one: the best ranked, and then the oldest.
fn resolve_name_collision(group: &mut Vec<Reading<'_>>) -> Vec<Finding> {
    let identified = group.iter().filter(|reading| reading.fact.identity.is_some());
    let owner = identified.min_by_key(|reading| {
        (reading.offer.rank(), reading.object.created.is_none(), reading.object.created, reading.site)
    });
    let Some(&Reading { site, name, fact, .. }) = owner else { return Vec::new() };
    let others =
        group.extract_if(.., |reading| reading.fact.identity.is_some() && reading.fact.identity != fact.identity);
    let findings = others.map(|other| {
        let message =
            format!("its cluster {name} is ignored, because site {site} has a different cluster of that name");
        let finding = Finding::new(Reason::ClusterNameTaken, message).with_severity(Severity::Error);
        finding.about(format!("Site {}", other.site)).help("join one of the two clusters under another name")
    });
    findings.collect()
}

fn different_names_finding(first: &Reading<'_>, other: &Reading<'_>) -> Finding {
    let message = format!("its cluster {} is the one that site {} calls {}", other.name, first.site, first.name);
    let finding = Finding::new(Reason::ClusterNamesDiffer, message).with_severity(Severity::Warning);
    let help = "join the cluster under the same name at all sites; policies and drains match only the name that counts";
    finding.about(format!("Site {}", other.site)).help(help)
}

/// Returns since when the heartbeat of every site that reports a cluster as Ready has been overdue. This must not affect
/// the [`Offer`], because the selected reading decides which URL is checked.
fn overdue_since(roster: &Roster, group: &[Reading<'_>]) -> Option<Timestamp> {
    let mut since = None;
    for reading in group.iter().filter(|reading| reading.offer.recency == Recency::Now) {
        since = since.max(Some(roster.peers().get(reading.site)?.overdue_since?));
    }
    since
}
