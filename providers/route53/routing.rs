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
    collections::CollectBTree as _,
    discovery::{HOSTED_ZONE_PROPERTY, RoutingKind, is_unset_property},
};
use mcdns_plan::{Content, RecordSet, Unpublishable};
use mcdns_publish::RoutedName;

use crate::{
    alias::is_cloudfront,
    properties::{Origin, is_true, policy, take_policy},
    siblings::{reconcile, split_multivalue},
    translate::{MAX_IDENTIFIER, Translator},
    wire::{EVALUATE, TARGET_ZONE},
};

const ALIAS: &str = Routing::ALIAS;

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
            set.routing.properties.retain(|name, value| !is_unset_property(name, value));
            let Some(id) = set.routing.properties.remove(HOSTED_ZONE_PROPERTY) else { return true };
            let is_this_zone = self.is_hosted_zone(&id);
            if !is_this_zone {
                let id = shorten(&id);
                ignored.push(format!("{}: {HOSTED_ZONE_PROPERTY} selects the hosted zone {id}", set.record_type));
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
                .map_err(|why| Unpublishable::new(label(&why)))?;
            sets.extend(translated.into_iter().flat_map(split_multivalue));
            let unused = rest.keys().map(|property| format!("{} has no effect in Route 53", shorten(property)));
            ignored.extend(unused.map(|why| format!("{}: {}", set.record_type, label(&why))));
        }
        for record_type in sets.iter().map(|set| set.record_type).collect_btree::<BTreeSet<_>>() {
            let mut siblings: Vec<_> = sets.iter_mut().filter(|set| set.record_type == record_type).collect();
            let note = reconcile(&mut siblings, origin).map_err(Unpublishable::new)?;
            ignored.extend(note.map(|note| format!("{record_type}: {note}")));
        }
        let is_cname = |set: &RecordSet| set.record_type == RecordType::CNAME;
        if sets.iter().any(is_cname) && sets.iter().any(|set| set.ttl.is_none()) {
            return Err(Unpublishable::new("a CNAME cannot coexist with aliases; set `alias` on all entries or none"));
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
        // XML cannot carry most of them.
        if set.identifier.as_ref().is_some_and(|identifier| identifier.contains(char::is_control)) {
            return Err("it has a control character".to_owned());
        }
        let properties = take_policy(rest, origin, self.unlisted_locations)?;
        let plain = RecordSet { properties, ..set.clone() };
        if let (None, Some(policy)) = (&plain.identifier, policy(&plain)) {
            return Err(format!("{} routing needs a setIdentifier", policy.as_str()));
        }
        self.check_policy(&plain)?;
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
        match rest.get(EVALUATE).map(|value| is_true(value)) {
            Some(true) if is_cloudfront(&host) => {}
            Some(evaluates) => {
                rest.remove(EVALUATE);
                alias.properties.insert(EVALUATE.to_owned(), evaluates.to_string());
            }
            None => {}
        }
        alias.identifier = plain.identifier;
        alias.properties.extend(plain.properties);
        Ok(types.iter().map(|&record_type| RecordSet { record_type, ..alias.clone() }).collect())
    }

    /// Refuses a kind of routing that Route 53 does not allow for this set.
    fn check_policy(&self, set: &RecordSet) -> Result<(), String> {
        let why = match policy(set) {
            Some(_) if set.record_type == RecordType::NS => "Route 53 allows no routing for NS records",
            Some(RoutingKind::Multivalue) if host(set).is_some() => {
                "Route 53 allows multivalue routing neither for a CNAME nor for an alias; use weights, or list addresses"
            }
            Some(RoutingKind::IpBased) if self.zone.is_some_and(|zone| zone.private) => {
                "a private hosted zone cannot have IP-based routing"
            }
            _ => return Ok(()),
        };
        Err(why.to_owned())
    }

    /// Whether this is the ID of the hosted zone that is written to. Any is, until the zone has been read.
    pub(crate) fn is_hosted_zone(&self, id: &str) -> bool {
        self.zone.is_none_or(|zone| zone.id == id.trim_start_matches("/hostedzone/"))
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
