//! Translates *routed sets* for Route 53: DNSEndpoint entries with a set identifier or provider-specific properties,
//! such as `aws/weight`. The properties have the same names and meaning as in external-dns. The sets that annotations
//! ask for are converted to such entries first (see `annotations`).
//!
//! The result has the form in which Route 53 returns a set. If one entry is invalid, no set of its name and record type
//! is published: publishing the other sets alone would shift traffic to them.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, RecordType, rdata_target};
use mcdns_model::{
    Routing,
    check::shorten,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    discovery::RoutingKind,
};
use mcdns_plan::{Content, RecordSet};
use mcdns_publish::{RoutedName, Unpublishable};

use crate::{
    alias::is_cloudfront,
    translate::{MAX_IDENTIFIER, MAX_SETS, Translator},
    wire::{
        CIDR_COLLECTION, CIDR_LOCATION, CONTINENT, COUNTRY, EVALUATE, FAILOVER, GEOPROXIMITY_BIAS,
        GEOPROXIMITY_COORDINATES, GEOPROXIMITY_REGION, GEOPROXIMITY_ZONE_GROUP, HEALTH_CHECK, MULTI_VALUE, SUBDIVISION,
        TARGET_ZONE, WEIGHT,
    },
};

const ALIAS: &str = Routing::ALIAS;
/// The property that restricts a set to one hosted zone.
const HOSTED_ZONE: &str = "aws/hosted-zone-id";
/// The maximum number of geoproximity sets of one name and type (AWS, "Quotas").
const MAX_GEOPROXIMITY_SETS: usize = 30;

/// Where the sets were written, which decides the terms in messages.
#[derive(Clone, Copy)]
pub(crate) enum Origin {
    /// In the entries of DNSEndpoints.
    Entries,
    /// In the annotations of objects.
    Annotations,
}

impl Origin {
    fn identifier(self) -> &'static str {
        match self {
            Self::Entries => "setIdentifier",
            Self::Annotations => "set-identifier",
        }
    }

    fn plural(self) -> &'static str {
        match self {
            Self::Entries => "entries",
            Self::Annotations => "annotated objects",
        }
    }

    fn property(self, name: &str) -> String {
        match self {
            Self::Entries => name.to_owned(),
            Self::Annotations => format!("the annotation {}", name.replace('/', "-")),
        }
    }
}

impl Translator<'_> {
    /// Translates the routed sets of a name. Properties without effect are reported in `ignored`.
    pub(crate) fn routed(
        &self,
        name: &RoutedName,
        origin: Origin,
        ignored: &mut Vec<String>,
    ) -> Result<Vec<RecordSet>, Unpublishable> {
        if name.routed.is_empty() {
            return Ok(Vec::new());
        }
        let mut name = name.clone();
        name.routed.retain_mut(|set| {
            let Some(id) = set.routing.properties.remove(HOSTED_ZONE) else { return true };
            let is_this_zone = self.zone.is_none_or(|zone| zone.id == id.trim_start_matches("/hostedzone/"));
            if !is_this_zone {
                ignored.push(format!("{}: {HOSTED_ZONE} selects the hosted zone {}", set.record_type, shorten(&id)));
            }
            is_this_zone
        });
        let written = name.routed_sets()?;
        // A CNAME cannot coexist with an alias, so entries become aliases by default only if all of them can.
        let can_alias = |set: &RecordSet| {
            set.properties.get(ALIAS).is_none_or(|alias| alias != "false")
                && host(set).is_some_and(|host| self.target_zone(set, &host).is_some())
        };
        let by_default =
            (name.wanted.is_apex() || !self.settings.prefer_cname) && written.sets_of(RecordType::CNAME).all(can_alias);
        let mut sets = Vec::new();
        for set in written.sets() {
            let label = |why: &str| match &set.identifier {
                Some(identifier) => format!("{} `{}`: {why}", origin.identifier(), shorten(identifier)),
                None => why.to_owned(),
            };
            let mut rest = set.properties.clone();
            let translated = self
                .entry(&name.wanted.owner, set, &mut rest, by_default, origin)
                .map_err(|why| Unpublishable(label(&why)))?;
            sets.extend(translated);
            let unused = rest.keys().map(|property| format!("{} has no effect in Route 53", shorten(property)));
            ignored.extend(unused.map(|why| format!("{}: {}", set.record_type, label(&why))));
        }
        for record_type in sets.iter().map(|set| set.record_type).collect_btree::<BTreeSet<_>>() {
            let mut siblings: Vec<_> = sets.iter_mut().filter(|set| set.record_type == record_type).collect();
            let note = reconcile(&mut siblings, origin).map_err(Unpublishable)?;
            ignored.extend(note.map(|note| format!("{record_type}: {note}")));
        }
        let is_cname = |set: &RecordSet| set.record_type == RecordType::CNAME;
        if sets.iter().any(is_cname) && sets.iter().any(|set| set.ttl.is_none()) {
            return Err(Unpublishable(
                "a CNAME cannot coexist with aliases; set `alias` on all entries or none".into(),
            ));
        }
        Ok(sets)
    }

    /// The sets for one entry. Removes the properties that it uses from `rest`.
    fn entry(
        &self,
        owner: &OwnerName,
        set: &RecordSet,
        rest: &mut BTreeMap<String, String>,
        alias_by_default: bool,
        origin: Origin,
    ) -> Result<Vec<RecordSet>, String> {
        if set.identifier.as_ref().is_some_and(|identifier| identifier.len() > MAX_IDENTIFIER) {
            return Err(format!("it is longer than {MAX_IDENTIFIER} characters"));
        }
        let properties = take_policy(rest, origin)?;
        let plain = RecordSet { properties, ..set.clone() };
        if let (None, Some(policy)) = (&plain.identifier, policy(&plain)) {
            return Err(format!("{} routing needs a setIdentifier", policy.as_str()));
        }
        let Some(host) = host(set) else {
            rest.retain(|name, value| name != ALIAS || value != "false");
            return Ok(vec![plain]);
        };
        let both = [RecordType::A, RecordType::AAAA];
        let types: &[RecordType] = match (set.record_type, rest.remove(ALIAS).as_deref()) {
            (RecordType::A, _) | (RecordType::CNAME, Some("A")) => &both[..1],
            (RecordType::AAAA, _) | (RecordType::CNAME, Some("AAAA")) => &both[1..],
            (_, Some("true")) => &both,
            (_, None) if alias_by_default => &both,
            (_, None | Some("false")) => return Ok(vec![plain]),
            (_, Some(other)) => return Err(format!("alias is `{}`; write true, false, A or AAAA", shorten(other))),
        };
        let Some(zone) = self.target_zone(set, &host).or(self.own_zone_of(&host)) else {
            return Err(if is_cloudfront(&host) {
                "a private hosted zone cannot have an alias to CloudFront; use a CNAME".to_owned()
            } else {
                let property = origin.property(TARGET_ZONE);
                format!("the hosted zone of the alias target {host} is unknown; set {property}, or use a CNAME")
            });
        };
        let mut alias = self.alias(owner, &host, zone);
        rest.remove(TARGET_ZONE);
        match rest.get(EVALUATE).map(|value| evaluates_target_health(value, origin)).transpose()? {
            Some(true) if is_cloudfront(&host) => {}
            Some(_) => alias.properties.extend(rest.remove_entry(EVALUATE)),
            None => {}
        }
        alias.identifier = plain.identifier;
        alias.properties.extend(plain.properties);
        Ok(types.iter().map(|&record_type| RecordSet { record_type, ..alias.clone() }).collect())
    }

    /// The hosted zone of an alias target, as the entry or the built-in table gives it.
    fn target_zone<'s>(&'s self, set: &'s RecordSet, host: &OwnerName) -> Option<&'s str> {
        let written = set.properties.get(TARGET_ZONE).map(|id| id.trim_start_matches("/hostedzone/"));
        written.filter(|_| self.allows_alias(host)).or_else(|| self.alias_zone(host))
    }
}

/// The host name that an alias or a CNAME points to.
fn host(set: &RecordSet) -> Option<OwnerName> {
    match &set.content {
        Content::Alias(host) => Some(host.clone()),
        Content::Data(data) if set.record_type == RecordType::CNAME => rdata_target(set.record_type, data.first()?),
        Content::Data(_) => None,
    }
}

fn policy(set: &RecordSet) -> Option<RoutingKind> {
    RoutingKind::of(&set.properties)
}

/// Parses the value of the property that turns the evaluation of target health on or off.
pub(crate) fn evaluates_target_health(value: &str, origin: Origin) -> Result<bool, String> {
    value.parse().map_err(|_| format!("{} is `{}`; write true or false", origin.property(EVALUATE), shorten(value)))
}

/// Removes the routing policy and the health check from `rest`, and returns them in canonical form.
fn take_policy(rest: &mut BTreeMap<String, String>, origin: Origin) -> Result<BTreeMap<String, String>, String> {
    rest.retain(|name, value| name != MULTI_VALUE || value != "false");
    if let [one, other, ..] = RoutingKind::all_in(rest).map(RoutingKind::as_str).collect::<Vec<_>>()[..] {
        return Err(format!("it has both {one} and {other} routing; choose one"));
    }
    let has = |name: &str| rest.contains_key(name);
    // Properties that Route 53 would not store stay in `rest`.
    let is_geoproximity = has(GEOPROXIMITY_REGION) || has(GEOPROXIMITY_ZONE_GROUP) || has(GEOPROXIMITY_COORDINATES);
    let (has_continent, has_cidr) = (has(CONTINENT), has(CIDR_COLLECTION) && has(CIDR_LOCATION));
    let names =
        RoutingKind::ALL.into_iter().flat_map(RoutingKind::properties).chain([&HEALTH_CHECK]).filter(
            |name| match **name {
                COUNTRY | SUBDIVISION => !has_continent,
                GEOPROXIMITY_BIAS => is_geoproximity,
                CIDR_COLLECTION | CIDR_LOCATION => has_cidr,
                _ => true,
            },
        );
    let mut taken = BTreeMap::from_iter(is_geoproximity.then(|| (GEOPROXIMITY_BIAS.to_owned(), "0".to_owned())));
    for (name, value) in names.filter_map(|name| rest.remove_entry(*name)) {
        let text = value.trim();
        let canonical = match name.as_str() {
            WEIGHT => text.parse::<u8>().map(|weight| weight.to_string()).map_err(|_| "0 to 255"),
            GEOPROXIMITY_BIAS => {
                let bias = text.parse::<i8>().ok().filter(|bias| (-99..=99).contains(bias));
                bias.map(|bias| bias.to_string()).ok_or("-99 to 99")
            }
            FAILOVER => Some(text.to_uppercase())
                .filter(|role| role == "PRIMARY" || role == "SECONDARY")
                .ok_or("PRIMARY or SECONDARY"),
            MULTI_VALUE => Ok(String::new()),
            GEOPROXIMITY_COORDINATES => Ok(text.replace(' ', "")),
            _ => Ok(text.to_owned()),
        };
        let canonical =
            canonical.map_err(|valid| format!("{} is `{}`; write {valid}", origin.property(&name), shorten(&value)))?;
        taken.insert(name, canonical);
    }
    Ok(taken)
}

/// Makes the sets of one type consistent, as Route 53 requires, and describes any adjustment.
fn reconcile(sets: &mut [&mut RecordSet], origin: Origin) -> Result<Option<String>, String> {
    let kinds: SortedSet<_> = sets.iter().map(|set| policy(set)).collect();
    if kinds.len() > 1 {
        let kinds: Vec<_> = kinds.iter().map(|kind| kind.map_or("simple", RoutingKind::as_str)).collect();
        return Err(format!("the {} mix {} routing; use one policy for all", origin.plural(), kinds.join(" and ")));
    }
    let Some(kind) = kinds.first().copied().flatten() else {
        let is_plain_data = |set: &&mut RecordSet| set.ttl.is_some() && set.record_type != RecordType::CNAME;
        if sets.len() > 1 && !sets.iter().all(is_plain_data) {
            return Err(format!("several targets need a routing property such as {}", origin.property(WEIGHT)));
        }
        let identifiers = sets.iter_mut().filter_map(|set| set.identifier.take()).count();
        return Ok(
            (identifiers > 0).then(|| format!("setIdentifier has no effect without a property such as {WEIGHT}"))
        );
    };
    let limit = if kind == RoutingKind::Geoproximity { MAX_GEOPROXIMITY_SETS } else { MAX_SETS };
    if sets.len() > limit {
        return Err(format!("it has {} sets, but at most {limit} are possible", sets.len()));
    }
    if sets.iter().map(|set| &set.identifier).collect::<SortedSet<_>>().len() < sets.len() {
        return Err("two entries have the same setIdentifier".to_owned());
    }
    check_distinct(sets, kind, origin)?;
    let ttls: SortedSet<_> = sets.iter().filter_map(|set| set.ttl).collect();
    if kind != RoutingKind::Weighted || ttls.len() < 2 {
        return Ok(None);
    }
    let Some(&lowest) = ttls.first() else { return Ok(None) };
    for set in sets {
        set.ttl = set.ttl.and(Some(lowest));
    }
    Ok(Some(format!("weighted sets share one TTL, so all have {lowest}")))
}

/// Refuses two sets with the same failover role, region or location, as Route 53 would.
fn check_distinct(sets: &[&mut RecordSet], kind: RoutingKind, origin: Origin) -> Result<(), String> {
    if matches!(kind, RoutingKind::Weighted | RoutingKind::Multivalue | RoutingKind::Geoproximity) {
        return Ok(());
    }
    let mut seen = SortedMap::new();
    for set in sets {
        let values: Vec<_> = kind.properties().iter().filter_map(|name| set.properties.get_key_value(*name)).collect();
        let identifier = set.identifier.as_deref().unwrap_or_default();
        if let Some(&(name, value)) = values.last()
            && let Some(other) = seen.insert(values, identifier)
        {
            return Err(format!(
                "{} is `{}` in both the sets `{}` and `{}`; Route 53 allows that for one",
                origin.property(name),
                shorten(value),
                shorten(other),
                shorten(identifier)
            ));
        }
    }
    Ok(())
}
