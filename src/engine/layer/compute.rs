//! Computes one record: the names that it asks for (*claims*), the content that it wants at each, and its errors.
//!
//! Nothing here looks at other records; who gets a name that several want is decided in [`compose`](super::compose).
//! The names of a service record (KubeFed, with `first` = `externalName` or the record's name):
//!
//! ```text
//!   global             first.namespace.domain-ref.svc.                         domain
//!   region             first.namespace.domain-ref.svc.                 region. domain
//!   availability zone  first.namespace.domain-ref.svc.availability-zone.region.domain
//!   prefix             dnsPrefix.domain                                   CNAME to the global name
//! ```

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::{OwnerName, Rrset, Ttl};
use mcdns_model::{
    ClusterName, NamespacedName, RecordId, Resource,
    check::{Reason, mistakes::Mistake},
    collections::{CollectBTree as _, SortedMap},
    endpoint::PUBLISHED_TTL,
    shared::Shared,
    traffic::Family,
};

use super::{
    Context,
    former_holders::INTERIM_TTL,
    presence::Presence,
    zones::{Denial, DomainInfo},
};
use crate::{
    adapters::{NameClaim, NameTemplate, Names, Workload},
    names::LevelNames,
    options::{EmptyLevels, SERVED_TTL},
    traffic::{ClusterResult, Evaluation, max_addresses},
    wire::{address_rrsets, alias_rrset},
};

/// Largest TTL (RFC 2181 section 8).
pub(super) const MAX_TTL: i64 = 2_147_483_647;

/// Why a record, or one name of it, is not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The referenced Domain does not exist, or is ignored because its `domain` (in `invalid`) is not a valid name.
    DomainMissing { domain_ref: Arc<str>, invalid: Option<String> },
    /// `recordTTL` is out of range.
    TtlOutOfRange { ttl: i64 },
    /// The Domain does not let the namespace claim `name`, or any name if that is `None`.
    NamespaceNotAllowed { name: Option<OwnerName>, denial: Denial },
}

/// A name that the record asks for, but that is invalid or not allowed in its zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OmittedName {
    pub(crate) name: String,
    pub(crate) field: &'static str,
    pub(crate) reason: Reason,
    pub(crate) why: String,
}

impl fmt::Display for OmittedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.name.is_empty() { "an empty name" } else { &self.name };
        write!(f, "{name} is omitted: {}", self.why)
    }
}

/// What a record wants at one of its names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WantedContent {
    /// A and AAAA RRsets.
    Addresses(Arc<[Rrset]>),
    /// A CNAME from an empty level to the level above, in a zone that stores each level explicitly.
    Fallback(Rrset),
    /// CNAME to the record's own global name, as long as the record has addresses there.
    Prefix(Rrset),
}

/// A name that the record claims.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) name: OwnerName,
    /// True for a global name whose level names are claimed with it.
    pub(crate) family: bool,
}

/// The result of computing one record from its spec and its clusters.
#[derive(Debug, Clone, Default)]
pub(crate) struct ComputedRecord {
    pub(crate) refusals: Vec<Refusal>,
    /// Whether the claim asks for region and availability-zone names.
    pub(crate) has_levels: bool,
    /// Apex of the Domain of a service record.
    pub(crate) domain: Option<OwnerName>,
    /// The global names of an accepted service record, each with its apex. A discovered Service has one under each Domain
    /// of its zone. While the deletion guard holds a change of that zone, the record has names in the old and the new.
    pub(super) globals: Vec<(OwnerName, OwnerName)>,
    /// The TTL of the CNAME from a level without addresses to the level above. It is set only if the zone derives these
    /// CNAMEs from the global name, instead of storing each.
    pub(crate) fallback_ttl: Option<Ttl>,
    /// The TTL in this server's answers.
    pub(crate) ttl: Ttl,
    /// The TTL for providers and DNSEndpoints. It is never lower.
    pub(crate) published_ttl: Ttl,
    /// The latter before a drain has lowered it.
    pub(crate) undrained_ttl: Ttl,
    pub(crate) claims: Vec<Claim>,
    /// Sorted by name.
    pub(crate) wanted: SortedMap<OwnerName, WantedContent>,
    pub(crate) omitted: Vec<OmittedName>,
    /// RRsets that lack addresses because no message can carry them all.
    pub(crate) too_large: Vec<(OwnerName, Mistake)>,
    /// Names that the namespace may not claim or their zone cannot have.
    removed: BTreeSet<OwnerName>,
    pub(crate) presence: Presence,
    /// The record's pools, and which of them are in the answer.
    pub(crate) traffic: Shared<Evaluation>,
}

impl ComputedRecord {
    /// True if the record is in force: it may claim names.
    pub(crate) fn in_force(&self) -> bool {
        self.refusals.iter().all(|refusal| matches!(refusal, Refusal::NamespaceNotAllowed { name: Some(_), .. }))
    }

    /// Returns each global name with the names of its levels.
    pub(crate) fn levels(&self) -> impl Iterator<Item = (&OwnerName, LevelNames<'_>)> {
        self.globals
            .iter()
            .filter_map(|(global, apex)| Some((global, LevelNames { prefix: global.strip_suffix(apex)?, apex })))
    }

    /// Whether the record matches anything in a member, healthy or not, or has an external target. A Service without
    /// endpoints does not count: when it gets the label that mcdns selects by, its EndpointSlices get that label only
    /// later. An Ingress always counts.
    pub(super) fn has_backends(&self) -> bool {
        let is_empty =
            |one: &ClusterResult| one.is_absent() || self.has_levels && one.pool.unready_endpoints() == Some(0);
        self.traffic.clusters.iter().any(|one| !is_empty(one))
            || self.traffic.general.pools.iter().any(|pool| !pool.targets.is_empty() && !pool.backends.are_idle())
    }

    /// Whether the record keeps its addresses although no endpoint is ready.
    pub(crate) fn is_idle(&self) -> bool {
        self.traffic.is_idle()
    }

    /// Whether a name that the record asks for was not admitted.
    pub(super) fn is_removed(&self, name: &OwnerName) -> bool {
        self.removed.contains(name)
    }

    /// Whether the record wants addresses at a name.
    pub(crate) fn has_addresses_at(&self, name: &OwnerName) -> bool {
        matches!(self.wanted.get(name), Some(WantedContent::Addresses(_)))
    }

    /// Returns the clusters and external targets in use at any name, each with its addresses.
    pub(crate) fn used_pools(&self) -> Vec<(&ClusterName, &BTreeSet<IpAddr>)> {
        let pools = self.traffic.published_pools();
        let used = pools.filter(|(_, decided)| {
            decided.is_live() || self.has_levels && self.traffic.general.answers_at_levels(decided)
        });
        used.map(|(pool, decided)| (&pool.name, &decided.addresses)).collect()
    }

    /// Returns the names that the record claims individually or has content for.
    pub(super) fn explicit_names(&self) -> impl Iterator<Item = &OwnerName> {
        let claimed = self.claims.iter().filter(|claim| !claim.family).map(|claim| &claim.name);
        claimed.chain(self.wanted.keys())
    }

    /// Sets the TTLs to the lower of the record's and the policy's, or else to the `configured` one. 0 means unset. A
    /// record whose TTL is out of range is refused.
    fn set_ttl(&mut self, written: i64, configured: Option<Ttl>) {
        if !(0..=MAX_TTL).contains(&written) {
            self.refusals.push(Refusal::TtlOutOfRange { ttl: written });
        }
        let chosen = self.chosen_ttl(written, configured);
        let limit = self.traffic.ttl_limit().unwrap_or(Ttl::MAX);
        self.undrained_ttl = chosen.unwrap_or(PUBLISHED_TTL).min(limit);
        self.published_ttl = self.undrained_ttl.min(self.traffic.drain_ttl.unwrap_or(Ttl::MAX));
        self.ttl = chosen.unwrap_or(SERVED_TTL).min(self.published_ttl);
    }

    /// Returns the TTL that a person has chosen, if any.
    pub(super) fn chosen_ttl(&self, written: i64, configured: Option<Ttl>) -> Option<Ttl> {
        let own = Ttl::try_from(written).ok().filter(|ttl| *ttl != 0);
        own.into_iter().chain(self.traffic.general.policy.ttl).min().or(configured)
    }
}

impl Context<'_> {
    /// Computes a record, if it exists. With `all_clusters`, the evaluation also lists clusters without targets,
    /// which the status needs. This does not change the names.
    pub(crate) fn compute(&self, key: &RecordId, all_clusters: bool) -> Option<ComputedRecord> {
        let workload = self.model.workload(key)?;
        Some(self.compute_claim(key, workload, &workload.claim()?, all_clusters))
    }

    /// Like `compute`, for a claim that has already been looked up.
    pub(crate) fn compute_claim(
        &self,
        key: &RecordId,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        all_clusters: bool,
    ) -> ComputedRecord {
        self.compute_evaluated(workload, claim, self.evaluator().evaluate(key, workload, claim, all_clusters).into())
    }

    /// Like `compute_claim`, for a record whose pools have already been chosen.
    pub(super) fn compute_evaluated(
        &self,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        traffic: Shared<Evaluation>,
    ) -> ComputedRecord {
        let computed = self.compute_names(workload, claim, traffic);
        let is_interim = |name| self.interim_names.contains(name);
        if !self.interim_names.is_empty()
            && computed.undrained_ttl > INTERIM_TTL
            && computed.explicit_names().any(is_interim)
        {
            return self.compute_names(
                workload,
                &NameClaim { ttl: INTERIM_TTL.into(), ..claim.clone() },
                computed.traffic,
            );
        }
        computed
    }

    fn compute_names(
        &self,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        traffic: Shared<Evaluation>,
    ) -> ComputedRecord {
        let mut computed = ComputedRecord { traffic, ..ComputedRecord::default() };
        computed.presence = self.presence(workload, &computed);
        match claim.names {
            Names::Levels(template) => self.compute_levels(claim, template, computed),
            Names::Hosts(hosts) => self.compute_hosts(claim, hosts, computed),
        }
    }

    fn compute_levels(
        &self,
        claim: &NameClaim<'_>,
        template: NameTemplate<'_>,
        mut computed: ComputedRecord,
    ) -> ComputedRecord {
        computed.has_levels = true;
        let versions = self.zones.domain(template.domain_ref);
        let admit = |domain: &DomainInfo| self.zones.admit_namespace(claim.namespace, &domain.apex);
        let admitting = versions.iter().filter(|domain| admit(domain).is_ok());
        let domain = admitting.clone().next().or(versions.first());
        computed.domain = domain.map(|domain| domain.apex.clone());
        match domain {
            None => {
                let key = NamespacedName::new(&self.facts.options().system_namespace, template.domain_ref);
                let invalid = self.model.domains.get(&key).and_then(|object| match &object.resource {
                    Resource::Domain(fact) => Some(fact.domain.clone()),
                    _ => None,
                });
                computed.refusals.push(Refusal::DomainMissing { domain_ref: template.domain_ref.clone(), invalid });
            }
            Some(domain) => {
                let refused = admit(domain).err();
                computed.refusals.extend(refused.map(|denial| Refusal::NamespaceNotAllowed { name: None, denial }));
            }
        }
        computed.set_ttl(claim.ttl, self.facts.configured_ttl(&claim.source));
        if computed.in_force() {
            for domain in admitting {
                self.add_level_names(claim, template, domain, &mut computed);
                if claim.rules.spans_domains {
                    for other in self.zones.other_domains(domain) {
                        self.add_level_names(claim, template, other, &mut computed);
                    }
                }
            }
            self.admit_names(claim, &mut computed);
        }
        computed
    }

    /// Fills in claims and wanted names of a service record in force.
    fn add_level_names(
        &self,
        claim: &NameClaim<'_>,
        template: NameTemplate<'_>,
        domain: &DomainInfo,
        computed: &mut ComputedRecord,
    ) {
        let prefix = format!("{}.{}.{}.svc", template.service, claim.namespace, domain.name);
        let parsed = OwnerName::parse_host(&prefix, false).map_err(|error| error.to_string()).and_then(|prefix| {
            let labels = prefix.as_wire()[..prefix.as_wire().len() - 1].to_vec();
            let global = domain.apex.prepend_wire(&labels).map_err(|error| error.to_string())?;
            Ok((labels, global))
        });
        let field = claim.names_field;
        let (prefix, global) = match parsed {
            Ok(parsed) => parsed,
            Err(why) => {
                let name = format!("{prefix}.{} and all its levels", domain.apex);
                computed.omitted.push(OmittedName { name, field, reason: Reason::InvalidName, why });
                return;
            }
        };
        let ttl = computed.ttl;
        let levels = LevelNames { prefix: &prefix, apex: &domain.apex };
        computed.globals.push((global.clone(), domain.apex.clone()));
        let addresses = self.addresses_by_name(computed);
        let expanded = self.zones.by_apex(&domain.apex).is_some_and(|zone| zone.expanded);
        // A fallback would reveal a service of another view.
        let falls_back =
            self.facts.options().empty_levels == EmptyLevels::Climb && computed.presence == Presence::Present;
        computed.claims.push(Claim { name: global.clone(), family: !expanded });
        for (name, addresses) in &addresses {
            computed.wanted.insert(name.clone(), WantedContent::Addresses(address_rrsets(addresses, ttl).into()));
        }
        if expanded {
            for (name, above) in levels.all(&self.facts.clusters().levels, &global) {
                computed.claims.push(Claim { name: name.clone(), family: false });
                if falls_back && !addresses.contains_key(&name) {
                    computed.wanted.insert(name, WantedContent::Fallback(alias_rrset(&above, ttl)));
                }
            }
        } else if falls_back {
            computed.fallback_ttl = Some(ttl);
        }
        for name in levels.too_long(&self.facts.clusters().levels) {
            computed.omitted.push(OmittedName {
                name,
                field,
                reason: Reason::InvalidName,
                why: "the name has more than 253 characters".to_owned(),
            });
        }
        if let Some(alias) = template.alias {
            self.add_prefix_name(alias, domain, &global, computed);
        }
    }

    /// Adds the CNAME for `dnsPrefix`, unless that name is also one of the record's levels.
    fn add_prefix_name(&self, alias: &str, domain: &DomainInfo, global: &OwnerName, computed: &mut ComputedRecord) {
        let text = format!("{alias}.{}", domain.apex);
        match OwnerName::parse_host(&text, false) {
            Ok(name) => {
                let own_level = name == *global
                    || computed.claims.iter().any(|claim| claim.name == name)
                    || self.globals_above(&name).iter().any(|above| above == global);
                if !own_level {
                    computed.claims.push(Claim { name: name.clone(), family: false });
                    computed.wanted.insert(name, WantedContent::Prefix(alias_rrset(global, computed.ttl)));
                }
            }
            Err(error) => {
                computed.omitted.push(OmittedName {
                    name: text,
                    field: "spec.dnsPrefix",
                    reason: Reason::InvalidName,
                    why: error.to_string(),
                });
            }
        }
    }

    /// Returns the addresses in the zone's content at each name that has any.
    fn addresses_by_name(&self, computed: &ComputedRecord) -> BTreeMap<OwnerName, BTreeSet<IpAddr>> {
        let names = self.coverage(computed).into_iter();
        let addresses = names.map(|(name, coverage)| (name, computed.traffic.published_addresses(&coverage)));
        addresses.filter(|(_, addresses)| !addresses.is_empty()).collect_btree()
    }

    fn compute_hosts(&self, claim: &NameClaim<'_>, hosts: &[String], mut computed: ComputedRecord) -> ComputedRecord {
        computed.set_ttl(claim.ttl, self.facts.configured_ttl(&claim.source));
        if !computed.in_force() {
            return computed;
        }
        let mut seen = BTreeSet::new();
        for host in hosts {
            let name = match OwnerName::parse_host(host, true) {
                Ok(name) => name,
                Err(error) => {
                    let name = host.clone();
                    let why = error.to_string();
                    computed.omitted.push(OmittedName {
                        name,
                        field: claim.names_field,
                        reason: Reason::InvalidName,
                        why,
                    });
                    continue;
                }
            };

            let zone = self.zones.zone_of(&name).map(|index| &self.zones.list[index]);
            if claim.rules.needs_domain && zone.is_none_or(|zone| zone.domains.is_empty()) {
                let why = "it is not in the zone of a Domain".to_owned();
                computed.omitted.push(OmittedName {
                    name: host.clone(),
                    field: claim.names_field,
                    reason: Reason::NameNotAllowed,
                    why,
                });
            } else if seen.insert(name.clone()) {
                computed.claims.push(Claim { name, family: false });
            }
        }
        for (name, host) in self.coverage(&computed) {
            let rrsets = computed.traffic.host_rrsets(&host, computed.ttl);
            if !rrsets.is_empty() {
                computed.wanted.insert(name, WantedContent::Addresses(rrsets));
            }
        }
        self.admit_names(claim, &mut computed);
        computed
    }

    /// Removes the names that the namespace may not claim or their zone cannot have, and notes RRsets that are too large.
    fn admit_names(&self, claim: &NameClaim<'_>, computed: &mut ComputedRecord) {
        let mut removed = SortedMap::new();
        for name in computed.explicit_names() {
            let Some(zone) = self.zones.zone_of(name).map(|index| &self.zones.list[index]) else { continue };
            let alias =
                matches!(computed.wanted.get(name), Some(WantedContent::Fallback(_) | WantedContent::Prefix(_)));
            let verdict = self.zones.admit(claim.namespace, name).map(|()| zone.refuses(name, alias));
            removed.extend(verdict.transpose().map(|why| (name.clone(), why)));
        }
        computed.claims.retain(|claim| claim.family || !removed.contains_key(&claim.name));
        computed.removed = removed.keys().cloned().collect_btree();
        for (name, why) in removed {
            let is_prefix = matches!(computed.wanted.remove(&name), Some(WantedContent::Prefix(_)));
            let field = if is_prefix { "spec.dnsPrefix" } else { claim.names_field };
            match why {
                Ok(why) => computed.omitted.push(OmittedName {
                    name: name.to_string(),
                    field,
                    reason: Reason::NameNotAllowed,
                    why,
                }),
                Err(denial) => computed.refusals.push(Refusal::NamespaceNotAllowed { name: Some(name), denial }),
            }
        }
        computed.too_large = self.shortened_rrsets(computed);
    }

    /// Describes the RRsets that lack addresses because no message can carry them all.
    fn shortened_rrsets(&self, computed: &ComputedRecord) -> Vec<(OwnerName, Mistake)> {
        let is_full = |name: &OwnerName, family: Family| {
            let Some(WantedContent::Addresses(rrsets)) = computed.wanted.get(name) else { return false };
            let mut of_family = rrsets.iter().filter(|rrset| rrset.record_type == family.record_type());
            of_family.any(|rrset| rrset.data().len() == max_addresses(family))
        };
        let mut shortened = Vec::new();
        for family in Family::ALL {
            if !computed.wanted.keys().any(|name| is_full(name, family)) {
                continue;
            }
            for (name, coverage) in self.coverage(computed).into_iter().filter(|(name, _)| is_full(name, family)) {
                let kept = max_addresses(family);
                let total = computed.traffic.count_addresses(&coverage, family);
                if total > kept {
                    let record_type = family.record_type();
                    let message = format!(
                        "{name} {record_type} has only {kept} of its {total} addresses, because no more fit into a DNS message"
                    );
                    shortened
                        .push((name, Mistake::new(message, "put a load balancer in front, or split the workload")));
                }
            }
        }
        shortened
    }
}
