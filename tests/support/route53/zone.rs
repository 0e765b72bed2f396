//! A hosted zone of the fake Route 53: stores record sets, and validates and applies changes.
//!
//! A batch is atomic. Its changes apply in order, so a change can depend only on earlier changes. Every problem is
//! reported, not only the first.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    alias,
    batch::{Action, CONTINENTS, Change},
    name::Name,
    rdata,
    record::{RecordSet, Routing},
};

/// Maximum sets per name and type (Route 53 Developer Guide, "Quotas").
const MAX_SETS: usize = 100;
const MAX_GEOPROXIMITY_SETS: usize = 30;

/// Identifies and orders record sets: the name's sort key, the type and the set identifier.
pub(super) type SetKey = (Vec<u8>, String, Option<String>);

/// A hosted zone.
pub(super) struct Zone {
    pub(super) id: String,
    pub(super) apex: Name,
    pub(super) private: bool,
    /// Any region of the zone's AWS partition. Aliases cannot point into another partition.
    pub(super) region: &'static str,
    pub(super) tags: Vec<(String, String)>,
    sets: BTreeMap<SetKey, RecordSet>,
}

impl Zone {
    /// A zone with Route 53's default SOA and NS records.
    pub(super) fn new(id: String, apex: Name, private: bool, tags: Vec<(String, String)>) -> Self {
        let name = apex.escaped();
        let soa = "ns-1.awsdns-00.com. awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400";
        let servers =
            ["ns-1.awsdns-00.com.", "ns-513.awsdns-00.net.", "ns-1025.awsdns-00.org.", "ns-1537.awsdns-00.co.uk."];
        let mut zone = Self { id, apex, private, region: "us-east-1", tags, sets: BTreeMap::new() };
        zone.put(RecordSet::new(&name, "NS", 172_800, &servers));
        zone.put(RecordSet::new(&name, "SOA", 900, &[soa]));
        zone
    }

    /// All sets, in listing order.
    pub(super) fn sets(&self) -> impl Iterator<Item = &RecordSet> {
        self.sets.values()
    }

    /// How many sets there are.
    pub(super) fn len(&self) -> usize {
        self.sets.len()
    }

    /// The sets at and after a key.
    pub(super) fn sets_from(&self, start: &SetKey) -> impl Iterator<Item = &RecordSet> {
        self.sets.range(start..).map(|(_, set)| set)
    }

    /// Creates or replaces a set without validation.
    pub(super) fn put(&mut self, set: RecordSet) {
        self.sets.insert(key_of(&set), set);
    }

    /// Removes a set without validation. Returns whether it existed.
    pub(super) fn remove(&mut self, name: &Name, kind: &str, set_identifier: Option<&str>) -> bool {
        self.sets.remove(&(name.order(), kind.to_owned(), set_identifier.map(str::to_owned))).is_some()
    }

    /// Applies a batch.
    ///
    /// # Errors
    ///
    /// The message of each problem. The zone is then unchanged.
    pub(super) fn apply(
        &mut self,
        changes: &[Change],
        quota: usize,
        checks: &BTreeSet<String>,
    ) -> Result<(), Vec<String>> {
        let mut problems: Vec<String> = changes.iter().flat_map(|change| self.validate_set(change)).collect();
        if !problems.is_empty() {
            return Err(problems);
        }
        problems = validate_repeats(changes);
        if !problems.is_empty() {
            return Err(problems);
        }
        let mut before: Vec<(SetKey, Option<RecordSet>)> = Vec::new();
        for change in changes {
            let found = self.validate_against_zone(change, checks);
            if !found.is_empty() {
                problems.extend(found);
                continue;
            }
            let key = key_of(&change.set);
            let old = match change.action {
                Action::Delete => self.sets.remove(&key),
                // An UPSERT of equivalent data keeps the stored spelling.
                Action::Upsert if self.sets.get(&key).is_some_and(|old| is_equivalent(old, &change.set)) => continue,
                Action::Create | Action::Upsert => self.sets.insert(key.clone(), change.set.clone()),
            };
            before.push((key, old));
        }
        if problems.is_empty() {
            problems = self.validate_result(quota);
        }
        if problems.is_empty() {
            return Ok(());
        }
        for (key, old) in before.into_iter().rev() {
            match old {
                Some(old) => self.sets.insert(key, old),
                None => self.sets.remove(&key),
            };
        }
        Err(problems)
    }

    /// Validates the name and values of a change, regardless of the existing sets.
    fn validate_set(&self, change: &Change) -> Vec<String> {
        let set = &change.set;
        let name = match Name::parse(&set.name) {
            Ok(name) => name,
            Err(problem) => return vec![problem],
        };
        let mut problems = Vec::new();
        if !name.is_at_or_below(&self.apex) {
            problems.push(format!("RRSet with DNS name {} is not permitted in zone {}", set.name, self.apex.escaped()));
        }
        if change.action == Action::Delete {
            return problems;
        }
        if set.kind == "CNAME" && name == self.apex {
            let apex = &set.name;
            problems.push(format!("RRSet of type CNAME with DNS name {apex} is not permitted at apex in zone {apex}"));
        }
        if set.kind == "NS" && set.name.starts_with("\\052.") {
            problems.push(format!("RRSet of type NS with DNS name {} is not permitted as a wildcard", set.name));
        }
        if set.kind == "CNAME" && set.values.len() > 1 {
            problems
                .push(format!("RRSet of type CNAME with DNS name {} must have exactly one resource record", set.name));
        }
        let mut seen = BTreeSet::new();
        for value in &set.values {
            match rdata::canonical(&set.kind, value) {
                Err(problem) => problems.push(problem),
                Ok(value) if seen.contains(&value) => problems.push(format!("Duplicate Resource Record: '{value}'")),
                Ok(value) => drop(seen.insert(value)),
            }
        }
        problems
    }

    /// Validates a change against the existing sets and health checks.
    fn validate_against_zone(&self, change: &Change, checks: &BTreeSet<String>) -> Vec<String> {
        let set = &change.set;
        let existing = self.sets.get(&key_of(set));
        match (change.action, existing) {
            (Action::Delete, None) => {
                return vec![format!("Tried to delete resource record set {} but it was not found", describe(set))];
            }
            (Action::Delete, Some(old)) if !is_equivalent(old, set) => {
                return vec![format!(
                    "Tried to delete resource record set {} but the values provided do not match the current values",
                    describe(set)
                )];
            }
            (Action::Delete, Some(_)) => return Vec::new(),
            (Action::Create, Some(_)) => {
                return vec![format!("Tried to create resource record set {} but it already exists", describe(set))];
            }
            (Action::Create, None) | (Action::Upsert, _) => {}
        }
        let mut problems = Vec::new();
        let name = key_of(set).0;
        let same_name = || self.sets.range((name.clone(), String::new(), None)..).take_while(|(key, _)| key.0 == name);
        if set.kind == "CNAME" && same_name().any(|(_, other)| other.kind != "CNAME") {
            problems.push(format!(
                "RRSet of type CNAME with DNS name {} is not permitted as it conflicts with other records with the same \
                 DNS name in zone {}",
                set.name,
                self.apex.escaped()
            ));
        } else if set.kind != "CNAME" && same_name().any(|(_, other)| other.kind == "CNAME") {
            problems.push(format!(
                "RRSet of type {} with DNS name {} is not permitted because a conflicting RRSet of type  CNAME with the \
                 same DNS name already exists in zone {}",
                set.kind,
                set.name,
                self.apex.escaped()
            ));
        }
        let group: Vec<&RecordSet> =
            same_name().map(|(_, other)| other).filter(|other| other.kind == set.kind).collect();
        problems.extend(validate_routing(set, &group));
        problems.extend(self.validate_alias(set));
        if let Some(check) = set.health_check.as_ref().filter(|&check| !checks.contains(check)) {
            problems.push(format!("The health check {check} does not exist."));
        }
        problems
    }

    /// Validates the target of an alias.
    fn validate_alias(&self, set: &RecordSet) -> Vec<String> {
        let Some(alias) = &set.alias else { return Vec::new() };
        let prefix = format!(
            "Tried to create an alias that targets {}, type {} in zone {}",
            alias.name, set.kind, alias.zone_id
        );
        let outside = format!("{prefix}, but the alias target name does not lie within the target zone");
        let missing = format!("{prefix}, but that target was not found");
        let Ok(target) = Name::parse(&alias.name) else { return vec![outside] };
        if alias.zone_id != self.id {
            let is_reachable = alias::is_reachable(&alias.zone_id, self.region);
            return if is_reachable && alias::zone_contains(&alias.zone_id, &target) == Some(true) {
                Vec::new()
            } else {
                vec![outside, missing]
            };
        }
        let order = target.order();
        let found = self
            .sets
            .range((order.clone(), set.kind.clone(), None)..)
            .next()
            .is_some_and(|(key, _)| key.0 == order && key.1 == set.kind && !["NS", "SOA"].contains(&&*set.kind));
        match (target.is_at_or_below(&self.apex), found) {
            (false, _) => vec![outside, missing],
            (true, false) => vec![missing],
            (true, true) => Vec::new(),
        }
    }

    /// Checks the SOA, the apex NS and the quota after all changes.
    fn validate_result(&self, quota: usize) -> Vec<String> {
        let mut problems = Vec::new();
        let apex = self.apex.order();
        if !self.sets.contains_key(&(apex.clone(), "NS".to_owned(), None)) {
            problems.push("A HostedZone must contain at least one NS record for the zone itself.".to_owned());
        }
        if self.sets.values().filter(|set| set.kind == "SOA").count() != 1 {
            problems.push("A HostedZone must contain exactly one SOA record.".to_owned());
        }
        if self.sets.len() > quota {
            problems.push(format!("Exceeded limit MAX_RRSETS_BY_ZONE for zone: {}", self.id));
        }
        problems
    }
}

/// The key of a set.
fn key_of(set: &RecordSet) -> SetKey {
    let order = Name::parse(&set.name).map_or_else(|_| set.name.clone().into_bytes(), |name| name.order());
    (order, set.kind.clone(), set.set_identifier.clone())
}

/// Formats a set for an error message.
fn describe(set: &RecordSet) -> String {
    let identifier = set.set_identifier.as_ref().map(|identifier| format!(", set-identifier='{identifier}'"));
    format!("[name='{}', type='{}'{}]", set.name, set.kind, identifier.unwrap_or_default())
}

/// Whether two sets are equal, ignoring the spelling and order of their values.
fn is_equivalent(one: &RecordSet, other: &RecordSet) -> bool {
    let values = |set: &RecordSet| -> BTreeSet<String> {
        set.values.iter().map(|value| rdata::canonical(&set.kind, value).unwrap_or_else(|_| value.clone())).collect()
    };
    let rest = |set: &RecordSet| RecordSet { values: Vec::new(), ..set.clone() };
    rest(one) == rest(other) && values(one) == values(other)
}

/// Checks that a batch changes each set only once. The only exception is a DELETE followed by a CREATE.
fn validate_repeats(changes: &[Change]) -> Vec<String> {
    let mut actions: BTreeMap<SetKey, Vec<&Change>> = BTreeMap::new();
    for change in changes {
        actions.entry(key_of(&change.set)).or_default().push(change);
    }
    let is_allowed = |changes: &[&Change]| {
        let actions: Vec<Action> = changes.iter().map(|change| change.action).collect();
        matches!(actions[..], [_] | [Action::Delete, Action::Create])
    };
    let bad = actions.into_values().filter(|changes| !is_allowed(changes));
    bad.map(|changes| {
        let RecordSet { kind, name, .. } = &changes[0].set;
        format!("The request contains an invalid set of changes for a resource record set '{kind} {name}'")
    })
    .collect()
}

/// Validates a set's routing policy against the other sets of its name and type.
fn validate_routing(set: &RecordSet, group: &[&RecordSet]) -> Vec<String> {
    let RecordSet { name, kind, .. } = set;
    let others = || group.iter().filter(|other| other.set_identifier != set.set_identifier);
    let (Some(routing), Some(identifier)) = (&set.routing, &set.set_identifier) else {
        let alone = others().next().is_none();
        let problem = || {
            format!(
                "RRSet with DNS name {name}, type {kind} cannot be created as other RRSets exist with the same name and type."
            )
        };
        return if alone { Vec::new() } else { vec![problem()] };
    };
    let subject = format!("RRSet with DNS name {name}, type {kind}, SetIdentifier {identifier}");
    let mut problems = Vec::new();
    // `group` includes the stored version of this set, because an UPSERT may not change the type of routing policy.
    if group.iter().any(|other| !other.routing.as_ref().is_some_and(|other| other.same_policy(routing))) {
        problems.push(match routing {
            Routing::Weight(_) => {
                format!("{subject} cannot be created as a non-weighted set exists with the same name and type.")
            }
            Routing::MultiValue => {
                format!("{subject} cannot be created because a non multivalue answer rrset exists with the same name and type.")
            }
            Routing::Region(region) => format!(
                "{subject}, and Region Name={region} cannot be created because a non-latency RRSet with the same name and \
                 type already exists."
            ),
            Routing::GeoLocation { .. } => format!(
                "{subject}, and routing to [{}] cannot be created because a non-GEO RRSet with the same name and type \
                 already exists.",
                describe_location(routing)
            ),
            Routing::Failover(role) => format!(
                "{subject}, and Failover={role} cannot be created because a non-failover RRSet with the same name and type \
                 already exists."
            ),
            Routing::GeoProximity { .. } | Routing::Cidr { .. } => {
                format!("{subject} cannot be created because a RRSet of another policy with the same name and type already exists.")
            }
        });
    }
    match routing {
        Routing::Weight(_) => {
            let different =
                |other: &&&RecordSet| set.ttl.is_some() && other.ttl.is_some_and(|ttl| Some(ttl) != set.ttl);
            if others().any(|other| different(&other)) {
                problems.push(format!(
                    "RRSet with DNS name {name} and type {kind}, SetIdentifier {identifier} cannot be created as weighted \
                     sets must contain the same TTL."
                ));
            }
        }
        Routing::Region(region) if others().any(|other| other.routing.as_ref() == Some(routing)) => {
            problems.push(format!(
                "{subject}, and Region Name={region} cannot be created because a latency RRSet with the same name, type and \
                 region already exists."
            ));
        }
        Routing::GeoLocation { .. } if others().any(|other| other.routing.as_ref() == Some(routing)) => {
            problems.push(format!(
                "{subject}, and routing to [{}] cannot be created because a GEO RRSet with the same name, type and \
                 location already exists.",
                describe_location(routing)
            ));
        }
        Routing::Failover(role) => {
            if others().any(|other| other.routing.as_ref() == Some(routing)) {
                problems.push(format!(
                    "{subject}, and Failover={role} cannot be created because a failover RRSet with the same name, type and \
                     role already exists."
                ));
            }
            if role == "PRIMARY" && set.alias.is_none() && set.health_check.is_none() {
                let problem =
                    "A non-alias primary ResourceRecordSet must have an associated health check. No changes made.";
                problems.push(problem.to_owned());
            }
        }
        _ => {}
    }
    let limit = if matches!(routing, Routing::GeoProximity { .. }) { MAX_GEOPROXIMITY_SETS } else { MAX_SETS };
    if others().count() >= limit {
        problems.push(format!(
            "{subject} cannot be created as more than {limit} RRSets would exist with the same name and type."
        ));
    }
    problems
}

/// Formats a geolocation for an error message.
fn describe_location(routing: &Routing) -> String {
    let Routing::GeoLocation { continent, country, subdivision } = routing else { return String::new() };
    if let Some(code) = continent {
        let name = CONTINENTS.iter().find(|(known, _)| known == code).map_or("", |(_, name)| name);
        return format!("continent = ({code}, {name})");
    }
    let country = country.as_deref().unwrap_or("*");
    subdivision.as_ref().map_or_else(
        || format!("country = ({country})"),
        |subdivision| format!("country = ({country}), subdivision = ({subdivision})"),
    )
}
