//! Decides whose reading of each cluster counts. Equal reports give the same clusters at every server.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use mcdns_engine::{OwnReading, Remote, RemoteCluster};
use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, Object, ObjectKey, Resource, Timestamp,
    check::{Diagnostic, Reason, Severity},
    report::ListState,
    site::{Contact, SiteName},
};

use super::entries::Entries;
use crate::{Peer, Roster};

/// What one site knows of one cluster.
struct Reading<'a> {
    site: &'a SiteName,
    name: &'a ClusterName,
    object: &'a Arc<Object>,
    fact: &'a ClusterFact,
    /// Replaces the condition Ready if nobody reports on the cluster now.
    outage: Option<Condition>,
    is_agent: bool,
    is_observed: bool,
    /// Some kind or namespace is missing.
    is_partial: bool,
    state: ListState,
}

impl Reading<'_> {
    /// Lower is better. Of the sites that have lost a cluster, the last one knows most.
    fn rank(&self) -> (bool, bool, ListState, Reverse<Option<Timestamp>>, bool) {
        let ready = self.outage.as_ref().or(self.fact.ready.as_ref());
        let lost = ready
            .and_then(|one| if one.status == ConditionStatus::True { Some(Timestamp(i64::MAX)) } else { one.since });
        (!self.is_observed, self.is_partial, self.state, Reverse(lost), self.is_agent)
    }
}

/// Whether the changes of a site arrive here.
pub(super) fn is_followed(peer: &Peer) -> bool {
    peer.contact == Contact::Heard && peer.refusal.is_none()
}

/// Returns the clusters of other sites that count, the own ones that do not, and the findings about their names.
pub(super) fn choose(
    roster: &Roster,
    own: &BTreeMap<ClusterName, OwnReading>,
    sites: &BTreeMap<SiteName, Entries>,
) -> (Remote, Vec<Diagnostic>) {
    let mut by_name: BTreeMap<&ClusterName, Vec<Reading<'_>>> = BTreeMap::new();
    let others = sites.iter().filter_map(|(site, entries)| Some(readings(site, roster.peers().get(site)?, entries)));
    let own_readings =
        own.iter().filter_map(|(name, one)| reading(roster.name(), name, &one.object, one.is_observed, one.state));
    for reading in others.flatten().chain(own_readings) {
        by_name.entry(reading.name).or_default().push(reading);
    }
    let (mut remote, mut findings) = (Remote::default(), Vec::new());
    let mut groups: Vec<Vec<Reading<'_>>> = by_name.into_values().collect();
    for group in &mut groups {
        findings.extend(remove_namesakes(group));
        group.sort_by_key(|one| (one.rank(), one.site));
    }
    groups.sort_by_key(|group| (group[0].rank(), group[0].site));
    let mut identified: BTreeMap<&Arc<str>, &Reading<'_>> = BTreeMap::new();
    remote.displaced.extend(own.keys().cloned());
    for group in &groups {
        let best = &group[0];
        // Anyone who can read a cluster knows its UID, so the word of an agent displaces no other cluster.
        let witness = group.iter().filter(|one| one.fact.identity.is_some()).min_by_key(|one| one.is_agent);
        if let Some((witness, identity)) = witness.and_then(|one| Some((one, one.fact.identity.as_ref()?))) {
            let first = identified.entry(identity).or_insert(witness);
            if first.site != witness.site {
                findings.push(names_differ(first, witness));
                if first.is_agent {
                    *first = witness;
                } else if !witness.is_agent || group.iter().all(|one| one.is_agent) {
                    continue;
                }
            }
        }
        // An equally good own reading is the same without the delay, and does not depend on another site.
        let is_own = |one: &Reading<'_>| {
            one.site == roster.name() && one.rank() == best.rank() && one.fact.labels == best.fact.labels
        };
        if group.iter().any(is_own) {
            remote.displaced.remove(best.name);
        } else {
            remote.clusters.insert(best.name.clone(), cluster(best));
        }
        for other in group.iter().filter(|one| !one.is_agent && group.len() > 1) {
            remote.cordoned.extend(other.fact.cordoned.then(|| other.name.clone()));
            // Unlike a cordon, a Remedy ends by itself, which a silent site would not report.
            let has_remedy =
                other.fact.is_under_traffic_control && roster.peers().get(other.site).is_none_or(is_followed);
            remote.under_traffic_control.extend(has_remedy.then(|| other.name.clone()));
        }
    }
    (remote, findings)
}

fn reading<'a>(
    site: &'a SiteName,
    name: &'a ClusterName,
    object: &'a Arc<Object>,
    is_observed: bool,
    state: ListState,
) -> Option<Reading<'a>> {
    let Resource::Cluster(fact) = &object.resource else { return None };
    let is_partial = state == ListState::Unread;
    Some(Reading { site, name, object, fact, outage: None, is_agent: false, is_observed, is_partial, state })
}

fn readings<'a>(site: &'a SiteName, peer: &'a Peer, entries: &'a Entries) -> impl Iterator<Item = Reading<'a>> {
    entries.clusters().filter_map(move |(name, object, is_held)| {
        let key = ObjectKey::observed_member(name);
        let lists = peer.report.iter().filter_map(|report| report.scopes.get(&key.scope));
        let at_best =
            if is_followed(peer) && peer.report.is_some() && !is_held { ListState::Current } else { ListState::Stale };
        let state = lists.flat_map(|scope| scope.lists.values().copied()).fold(at_best, ListState::max);
        let mut reading = reading(site, name, object, entries.get(&key).is_some(), state)?;
        let outage = match peer.contact {
            Contact::Silent(since) => Some((Some(since), "SiteSilent")),
            Contact::Leaderless(since) => Some((Some(since), "SiteLeaderless")),
            Contact::Heard => is_held.then_some((None, "NoLongerReported")),
        };
        // The grace period of a cluster that was unready already does not begin again.
        let was_ready = reading.fact.ready.as_ref().is_some_and(|ready| ready.status == ConditionStatus::True);
        reading.outage = outage.filter(|_| was_ready).map(|(since, reason)| Condition {
            status: ConditionStatus::Unknown,
            since,
            reason: Some(reason.into()),
        });
        reading.is_agent = entries.is_agent();
        reading.is_partial |= reading.is_agent && peer.link.namespaces.is_some();
        Some(reading)
    })
}

/// Keeps the readings of one cluster among those of equal name: the one that is read best, and then the oldest.
fn remove_namesakes(group: &mut Vec<Reading<'_>>) -> Vec<Diagnostic> {
    let identified = group.iter().filter(|one| one.fact.identity.is_some());
    let owner = identified.min_by_key(|one| (one.rank(), one.object.created.is_none(), one.object.created, one.site));
    let Some(&Reading { site, name, fact, .. }) = owner else { return Vec::new() };
    let others = group.extract_if(.., |one| one.fact.identity.is_some() && one.fact.identity != fact.identity);
    let findings = others.map(|other| {
        let message =
            format!("its cluster {name} is ignored, because site {site} has a different cluster of that name");
        let finding = Diagnostic::new(Reason::ClusterNameTaken, message).with_severity(Severity::Error);
        finding.about(format!("Site {}", other.site)).help("join one of the two clusters under another name")
    });
    findings.collect()
}

fn names_differ(first: &Reading<'_>, other: &Reading<'_>) -> Diagnostic {
    let message = format!("its cluster {} is the one that site {} calls {}", other.name, first.site, first.name);
    let finding = Diagnostic::new(Reason::ClusterNamesDiffer, message).with_severity(Severity::Warning);
    let help = "join the cluster under the same name at all sites; policies and drains match only the name that counts";
    finding.about(format!("Site {}", other.site)).help(help)
}

fn cluster(best: &Reading<'_>) -> RemoteCluster {
    let mut fact = best.fact.clone();
    fact.ready = best.outage.clone().or(fact.ready);
    RemoteCluster {
        site: best.site.clone(),
        object: Arc::new(best.object.with_resource(Resource::Cluster(fact.into()))),
    }
}
