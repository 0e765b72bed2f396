//! Explains the answer for a DNS name, as `mcdns explain` shows it: which record owns the name, and why each cluster is
//! or is not in the answer.

use std::collections::BTreeMap;

use mcdns_dns::{OwnerName, RecordType, rdata_target};
use mcdns_model::{RecordId, check::Help, collections::SortedMap};
use mcdns_zone::{AuthoritativeZone, Negative, Outcome, QueryName};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Inspector;
use crate::{
    adapters::NameTemplate,
    layer::{Claimant, WantedContent, Winner},
    options::EmptyLevels,
    report::Clusters,
    traffic::{ClusterResult, Coverage},
};

/// The conditions in the status of each record, as `Type=Status Reason: message`.
pub type WrittenConditions = BTreeMap<RecordId, Vec<String>>;

/// Everything there is to say about one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Explanation {
    /// The name asked about.
    #[schema(value_type = String)]
    pub name: OwnerName,
    /// The zone that it is in, if any.
    #[schema(value_type = Option<String>)]
    pub zone: Option<OwnerName>,
    /// One sentence: who holds the name, or why nobody does.
    pub verdict: String,
    /// The record that has the name.
    pub record: Option<RecordExplanation>,
    /// Other records that want the name, oldest first.
    pub losers: Vec<String>,
    /// What to look at next, where the name has no record.
    #[schema(value_type = Vec<String>)]
    pub hints: Vec<Help>,
}

impl Explanation {
    /// Appends hints.
    pub fn add_hints(&mut self, hints: impl IntoIterator<Item = impl Into<Help>>) {
        self.hints.extend(hints.into_iter().map(Into::into));
    }
}

/// A record behind a name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordExplanation {
    /// `Kind namespace/name`.
    pub record: String,
    /// File and line, if it came from a file.
    pub origin: Option<String>,
    /// Role of the name in the record: `global level`, `region level us-east-2`, …
    pub role: String,
    // A "climb" is the CNAME from a level without targets to the level above.
    /// What the record holds there: addresses, a climb to another name, or nothing.
    pub holds: String,
    /// Conditions as `Type=Status Reason: message`.
    pub conditions: Vec<String>,
    /// Every cluster, by name.
    pub clusters: Vec<ClusterExplanation>,
}

/// What became of one cluster at one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterExplanation {
    /// The cluster.
    pub cluster: String,
    /// `region/availability-zone,availability-zone`, as far as it is known.
    pub locality: String,
    /// True if its addresses are in the answer at this name.
    pub used: bool,
    /// Whether that is only for lack of a healthy pool. Absent if false.
    #[serde(default, rename = "lastResort", skip_serializing_if = "std::ops::Not::not")]
    pub is_last_resort: bool,
    /// Its targets with their addresses.
    pub targets: Vec<String>,
    /// Why they are or are not.
    pub reason: String,
}

/// A delegation or a DNAME in static records, which answers for all names below it.
struct ZoneCut {
    owner: OwnerName,
    /// `a delegation` or `a DNAME`.
    what: &'static str,
    /// A sentence that says what happens to queries below the cut.
    why: String,
}

/// The role of a name in a record.
#[derive(Debug, Clone, PartialEq, Eq)]
enum NameRole {
    Global,
    Region(String),
    AvailabilityZone(String, String),
    Prefix,
    Host,
}

impl Inspector<'_> {
    /// Explains where the answer for `name` comes from, or why there is none.
    pub fn explain(&self, name: &OwnerName) -> Explanation {
        self.explain_with(name, None)
    }

    /// Like [`Inspector::explain`], for an engine whose objects in members were inferred from the statuses of the
    /// records. The conditions in those statuses replace the computed ones.
    pub fn explain_from_statuses(&self, name: &OwnerName, conditions: &WrittenConditions) -> Explanation {
        self.explain_with(name, Some(conditions))
    }

    /// Like [`Inspector::explain`], but omits the hints that require a search through all objects.
    pub fn explain_brief(&self, name: &OwnerName) -> Explanation {
        self.explain_name(name, None)
    }

    fn explain_with(&self, name: &OwnerName, written: Option<&WrittenConditions>) -> Explanation {
        let mut explanation = self.explain_name(name, written);
        explanation.add_hints(self.layer.endpoint_hints(name));
        explanation.add_hints(self.cluster_set_hints(name));
        explanation.add_hints(self.layer.dynamic_hints(name));
        explanation.add_hints(self.view_hints(name));
        let workload = self.owner_of(name).and_then(|key| self.layer.model().workload(&key));
        explanation.add_hints(workload.into_iter().flat_map(|workload| self.layer.context().hop_hints(workload)));
        explanation.add_hints(self.owner_of(name).and_then(|record| {
            Some(format!("{record} comes from site {}", self.facts.record_object(&record)?.site()?))
        }));
        let replaced = self.layer.context().replacement_findings(self.owner_of(name).as_ref());
        explanation.add_hints(replaced.into_iter().map(|one| one.message));
        explanation.add_hints(self.denial_hint(name));
        explanation.add_hints(self.layer.holder_hints(name));
        explanation.hints.splice(0..0, self.discovery_hints(name));
        explanation.add_hints(self.sharers(name).map(|key| format!("{key} shares this name")));
        let shown = explanation.record.as_ref().map_or(&[][..], |record| &record.conditions);
        let mut holds = self.guard.held_hints_at(name);
        holds.retain(|hold| !shown.iter().any(|condition| condition == hold.as_str()));
        explanation.add_hints(holds);
        explanation
    }

    fn explain_name(&self, name: &OwnerName, written: Option<&WrittenConditions>) -> Explanation {
        let zones = self.layer.zones();
        let zone = zones.zone_of(name).map(|index| &zones.list[index]);
        let layer = self.layer;
        let winner = layer
            .winner(name)
            .filter(|one| self.layer.is_present(&one.claimant().key()) || self.layer.endpoints_at(name).is_none());
        let losers = self.losers(name, winner.as_ref());
        let apex = zone.map(|zone| zone.apex.clone());
        let mut explanation = Explanation {
            name: name.clone(),
            zone: apex,
            verdict: String::new(),
            record: None,
            losers,
            hints: Vec::new(),
        };
        let Some(zone) = zone else {
            let records = self.hints_for_record_name(&name.to_string());
            explanation.verdict = match &winner {
                Some(winner) => {
                    format!(
                        "{name} is not in any zone of this server; {} publishes it elsewhere",
                        winner.claimant().key()
                    )
                }
                None if !records.is_empty() => {
                    format!("{name} is a record object, not a DNS name; specify one of its DNS names")
                }
                None if self.layer.zones().list.is_empty() => format!("{name} is not in any zone of this server"),
                None => format!("{name} is not in any zone of this server, so queries for it are refused"),
            };
            explanation.add_hints(if records.is_empty() { self.zones_hint() } else { records });
            explanation.record = winner.map(|winner| self.explain_record(name, winner.claimant(), written));
            return explanation;
        };
        if let Some(cut) = self.cut_over(name) {
            let winner = if layer.is_reserved(name) { None } else { winner };
            let record = winner.map(|winner| self.explain_record(name, winner.claimant(), written));
            explanation.verdict = match &record {
                Some(record) => {
                    format!(
                        "{name} is the {} of {}, but {} hides it: {}",
                        record.role, record.record, cut.what, cut.why
                    )
                }
                None if cut.owner == *name => cut.why,
                None => format!("{name} has no answer of its own: {}", cut.why),
            };
            explanation.record = record;
        } else if layer.is_reserved(name) {
            let is_static = zone.static_zone.as_ref().is_some_and(|one| one.names.contains_key(name));
            let holder =
                if is_static { "static records of the zone" } else { "the zone itself (its servers and delegations)" };
            explanation.verdict = format!("{name} is reserved by {holder}");
        } else if let Some(winner) = &winner {
            let record = self.explain_record(name, winner.claimant(), written);
            explanation.verdict = format!("{name} is the {} of {}", record.role, record.record);
            explanation.record = Some(record);
        } else if let Some(workload) = self.stand_in_at(name) {
            explanation.verdict = format!("{name} is a name of {workload}, as last written to its DNSEndpoint");
        } else if let Some(owners) = self.layer.endpoints_at(name) {
            let whose = if owners.len() > 1 { "which belong" } else { "which belongs" };
            explanation.verdict = format!("{name} comes from {owners}, {whose} to no record");
        } else if let Some(import) = self.import_at(name) {
            explanation.verdict = format!("{name} comes from {import}");
        } else if *name == zone.apex {
            explanation.verdict = format!("{name} is the apex of a zone");
        } else if layer.dynamic_rrsets(zone, name).next().is_some() {
            explanation.verdict = format!("{name} comes from dynamic updates");
        } else if !self.exists(name) {
            explanation.verdict = format!("no record, static record or DNSEndpoint defines {name}");
            explanation.add_hints(self.missing_hints(name));
        } else if let Some(wildcard) = self.wildcard_over(name) {
            // The name is explained by the wildcard.
            let over = self.explain_with(&wildcard, written);
            explanation.verdict = format!("{name} is covered by a wildcard: {}", over.verdict);
            explanation.record = over.record;
        } else {
            explanation.verdict =
                format!("{name} is an empty non-terminal: it has no records, but there are names below it (RFC 8020)");
        }
        explanation
    }

    /// Returns the delegation or DNAME that answers for the name, if any.
    fn cut_over(&self, name: &OwnerName) -> Option<ZoneCut> {
        let found = |zone: &AuthoritativeZone, asked: &QueryName, apex| match zone.lookup(asked, apex, RecordType::A) {
            Outcome::Referral { cut, servers } => Some((cut, servers.to_rrset())),
            Outcome::Redirect { owner, dname } => Some((owner, dname.to_rrset())),
            _ => None,
        };
        let (label, rrset) = self.in_zone(name, found)??;
        let owner = std::iter::successors(Some(name.clone()), OwnerName::parent).nth(label)?;
        let targets = rrset.data().iter().filter_map(|data| rdata_target(rrset.record_type, data));
        let targets = targets.map(|target| target.to_string()).collect::<Vec<_>>().join(", ");
        let (what, why) = if rrset.record_type == RecordType::DNAME {
            ("a DNAME", format!("{owner} has a DNAME to {targets}, so queries are redirected there"))
        } else {
            ("a delegation", format!("{owner} is delegated to {targets}, so queries get a referral"))
        };
        Some(ZoneCut { owner, what, why })
    }

    /// True if queries for the name are answered with NOERROR.
    fn exists(&self, name: &OwnerName) -> bool {
        let exists = |zone: &AuthoritativeZone, asked: &QueryName, apex| {
            !matches!(zone.lookup(asked, apex, RecordType::A), Outcome::Negative(Negative::NxDomain))
        };
        self.in_zone(name, exists).unwrap_or_default()
    }

    /// The wildcard that answers for the name, if one does (RFC 4592).
    pub(crate) fn wildcard_over(&self, name: &OwnerName) -> Option<OwnerName> {
        let encloser = self.in_zone(name, AuthoritativeZone::wildcard_above)??;
        std::iter::successors(Some(name.clone()), OwnerName::parent).nth(encloser)?.child(b"*").ok()
    }

    /// Finds the zone that would answer a query for a name, and calls `ask` with it.
    fn in_zone<T>(&self, name: &OwnerName, ask: impl FnOnce(&AuthoritativeZone, &QueryName, usize) -> T) -> Option<T> {
        let mut asked = QueryName::new();
        asked.read(name.as_wire())?;
        let (zone, apex) = self.layer.snapshot().find_zone(&asked, RecordType::A)?;
        Some(ask(zone.authoritative()?, &asked, apex))
    }

    /// Returns one example name for each level: global, region and availability zone. They come from the record with
    /// the most names that have addresses. The result is empty unless that record has addresses at all three levels.
    pub fn example_names(&self) -> Vec<(&'static str, OwnerName)> {
        let services = self.layer.records().iter().filter(|(_, state)| !state.globals.is_empty());
        // Reversed, so that the first record wins a tie.
        let best = services.rev().max_by_key(|(_, state)| state.names_with_addresses().count());
        let Some((key, state)) = best else { return Vec::new() };
        let mut found = SortedMap::new();
        for name in state.names_with_addresses() {
            let level = match self.role(name, key) {
                NameRole::Global => (0, "global"),
                NameRole::Region(_) => (1, "region"),
                NameRole::AvailabilityZone(..) => (2, "availability zone"),
                NameRole::Prefix | NameRole::Host => continue,
            };
            found.entry(level).or_insert(name);
        }
        if found.len() < 3 {
            return Vec::new();
        }
        found.into_iter().map(|((_, level), name)| (level, name.clone())).collect()
    }

    /// Lists the records that claim a name but neither own nor share it.
    fn losers(&self, name: &OwnerName, winner: Option<&Winner<'_>>) -> Vec<String> {
        let reserved = self.layer.is_reserved(name);
        let lost = |claimant: &&Claimant| reserved || winner.is_none_or(|winner| winner.claimant() != *claimant);
        let sharers: Vec<RecordId> = self.sharers(name).collect();
        let losers = self.layer.claimants(name).into_iter().filter(lost).map(Claimant::key);
        losers.filter(|key| self.layer.is_present(key) && !sharers.contains(key)).map(|key| key.to_string()).collect()
    }

    /// Whether a record owns a name, or shares it with its owner.
    pub fn supplies(&self, key: &RecordId, name: &OwnerName) -> bool {
        if self.owner_of(name).as_ref() == Some(key) {
            return true;
        }
        let Some(state) = self.layer.records().get(key) else { return false };
        let globals = self.layer.context().globals_above(name);
        let mut claims = state.claims().iter();
        claims.any(|claim| claim.name == *name || claim.family && globals.contains(&claim.name))
            && self.layer.is_present(key)
            && self.conflicting_owner(&state.claimant, name).is_none()
    }

    /// Returns the records that share a name with its owner without a conflict.
    fn sharers(&self, name: &OwnerName) -> impl Iterator<Item = RecordId> {
        let winner = self.owner_of(name);
        let unopposed =
            self.layer.claimants(name).into_iter().filter(|claimant| self.conflicting_owner(claimant, name).is_none());
        unopposed.map(Claimant::key).filter(move |key| self.layer.is_present(key) && Some(key) != winner.as_ref())
    }

    fn explain_record(
        &self,
        name: &OwnerName,
        claimant: &Claimant,
        written: Option<&WrittenConditions>,
    ) -> RecordExplanation {
        let key = claimant.key();
        let role = self.role(name, &key);
        let origin = self.facts.record_object(&key).and_then(|object| object.origin.clone());
        let report = self.report(&key, Clusters::All).unwrap_or_default();
        let mut conditions = written.and_then(|written| written.get(&key)).cloned().unwrap_or_else(|| {
            self.status(&key, &report).iter().flat_map(|status| &status.conditions).map(ToString::to_string).collect()
        });
        let held = self.guard.held_conditions(&key, self.traffic.governing_policy(&key), self.layer.model());
        conditions.extend(held.iter().map(ToString::to_string));

        let coverage = role.coverage(name);
        let at_name = report.at(&coverage, self.client);
        let outcome = |cluster: &ClusterResult| {
            let inferred = written.and_then(|_| cluster.outcome_without_status());
            inferred.unwrap_or_else(|| at_name.outcome_of(cluster))
        };
        let explain = |pools| Some(self.explain_cluster(pools, outcome, self.layer.model().workload(&key)?, &report));
        let clusters: Vec<ClusterExplanation> = report.by_cluster().filter_map(explain).collect();
        let state = self.layer.records().get(&key);
        let holds = match state.and_then(|state| state.wanted(name)) {
            _ if role != NameRole::Prefix && report.is_steered_at(name, &coverage) && !self.layer.is_reserved(name) => {
                match at_name.pools.iter().filter(|answer| answer.outcome.is_used()).count() {
                    0 if !matches!(coverage, Coverage::Level { .. }) => {
                        "nothing: no pool answers this client".to_owned()
                    }
                    0 => "empty, falls back by CNAME to the level above".to_owned(),
                    used => format!("addresses of {used} of {} pools", at_name.candidates().count()),
                }
            }
            Some(WantedContent::Addresses(_)) => {
                let used = clusters.iter().filter(|one| one.used).count();
                format!("addresses of {used} of {} clusters", clusters.len())
            }
            Some(WantedContent::Fallback(_)) => "empty, falls back by CNAME to the level above".to_owned(),
            Some(WantedContent::Prefix(_)) if self.layer.holds_global(claimant, name) => {
                "CNAME to the global name".to_owned()
            }
            Some(WantedContent::Prefix(_)) => {
                "nothing, because the record has no addresses at its global name".to_owned()
            }
            None if role != NameRole::Global && state.is_some_and(|state| state.fallback_ttl.is_some()) => {
                "empty, falls back by CNAME to the level above".to_owned()
            }
            None => {
                let elsewhere = state.is_some_and(|state| state.names_with_addresses().next().is_some());
                let is_level = matches!(role, NameRole::Region(_) | NameRole::AvailabilityZone(..));
                let nothing = if is_level && elsewhere && self.facts.options().empty_levels == EmptyLevels::Omit {
                    "nothing: no cluster at this level has a usable target, and emptyLevels: omit leaves it out"
                } else {
                    "nothing: no cluster has a usable target"
                };
                let wildcard = self.wildcard_over(name);
                wildcard
                    .map_or_else(|| nothing.to_owned(), |wildcard| format!("{nothing}, so {wildcard} answers instead"))
            }
        };
        RecordExplanation {
            record: key.to_string(),
            origin: origin.map(|origin| format!("{}:{}", origin.file, origin.line)),
            role: role.to_string(),
            holds,
            conditions,
            clusters,
        }
    }

    /// Returns the record that answers a name, and which of its pools belong there.
    pub(super) fn traffic_subject(&self, name: &OwnerName) -> Option<(RecordId, Coverage)> {
        let layer = self.layer;
        if layer.is_reserved(name) || self.cut_over(name).is_some() {
            return None;
        }
        let name = if layer.winner(name).is_some() { name.clone() } else { self.wildcard_over(name)? };
        let key = layer.winner(&name)?.claimant().key();
        let coverage = self.role(&name, &key).coverage(&name);
        Some((key, coverage))
    }

    /// Returns the global name that a `dnsPrefix` name leads to.
    pub fn prefix_target(&self, name: &OwnerName) -> Option<OwnerName> {
        let key = self.owner_of(name).filter(|key| self.role(name, key) == NameRole::Prefix)?;
        self.layer.records().get(&key)?.global_of(name).cloned()
    }

    /// Returns the parts from which a record's level names are built; `None` if the record has only host names.
    pub(super) fn name_template(&self, key: &RecordId) -> Option<NameTemplate<'_>> {
        self.layer.model().workload(key)?.claim()?.names.template()
    }

    fn role(&self, name: &OwnerName, key: &RecordId) -> NameRole {
        let state = self.layer.records().get(key);
        let Some(global) = state.and_then(|state| state.global_of(name)) else {
            return if self.name_template(key).is_none() { NameRole::Host } else { NameRole::Prefix };
        };
        if name == global {
            return NameRole::Global;
        }
        if !self.layer.context().globals_above(name).contains(global) {
            return NameRole::Prefix;
        }
        // A level name has extra labels between those of the record and the apex: one for a region, two for an
        // availability zone.
        let own = global.labels().zip(name.labels()).take_while(|(a, b)| a == b).count();
        let added = name.label_count() - global.label_count();
        let labels: Vec<String> =
            name.labels().skip(own).take(added).map(|label| String::from_utf8_lossy(label).into_owned()).collect();
        match &labels[..] {
            [availability_zone, region] => NameRole::AvailabilityZone(availability_zone.clone(), region.clone()),
            [region] => NameRole::Region(region.clone()),
            _ => NameRole::Prefix,
        }
    }
}

impl NameRole {
    /// Returns which pools belong at `name`, which has this role. Explanations never follow a level to the one above
    /// it, so `above` is set to `name` as a placeholder.
    fn coverage(&self, name: &OwnerName) -> Coverage {
        let level = |region: &str, label: Option<&str>| Coverage::Level {
            region: region.into(),
            availability_zone: label.map(Box::from),
            above: name.clone(),
        };
        match self {
            Self::Global | Self::Prefix => Coverage::Global,
            Self::Host => Coverage::Host(name.to_string()),
            Self::Region(region) => level(region, None),
            Self::AvailabilityZone(label, region) => level(region, Some(label)),
        }
    }
}

impl std::fmt::Display for NameRole {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Global => f.write_str("global level"),
            Self::Region(region) => write!(f, "region level {region}"),
            Self::AvailabilityZone(label, region) => write!(f, "availability zone level {label} in {region}"),
            Self::Prefix => f.write_str("dnsPrefix name"),
            Self::Host => f.write_str("host"),
        }
    }
}
