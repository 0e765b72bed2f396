//! A TrafficPolicy's `spec.clientRules` send the clients of certain countries or continents to certain pools. This
//! module translates them into Route 53 geolocation record sets. Each leads to a *tree*: the nested failover, latency
//! and weighted sets that choose among the rule's pools.
//!
//! ```text
//!   www  DE, FR  stay/europe  ─► _mcdns-3000.www: the tree of the rule's pools
//!   www  *       default      ─► _mcdns-1000.www: the tree of all pools
//! ```
//!
//! Each tree keeps its helper name, so the cost of a failover does not depend on the number of locations.
//!
//! If the set of a location is missing or unhealthy, Route 53 uses that of the next larger area, and finally `*`. That
//! is `whenDown: Leave`. For `Stay`, the set must always exist and must never count as unhealthy.

use std::collections::BTreeSet;

use mcdns_dns::RecordType;
use mcdns_engine::{NamePolicy, RoutedPool, RoutedRule};
use mcdns_model::{
    check::Severity,
    collections::{SortedMap, SortedSet},
    discovery::UNLOCATED_COUNTRIES,
    traffic::ClientRule,
};
use mcdns_plan::{CurrentName, Group, Ownership, RecordSet, WantedName};
use mcdns_publish::RoutedName;

use crate::{
    nested,
    policy::{Builder, Method, has_only_pools, unsupported_fields},
    translate::Translator,
    tree::{Branch, Emitter, Node, without_check},
    wire::{CONTINENT, COUNTRY, EVALUATE},
};

const FAMILIES: [RecordType; 2] = [RecordType::A, RecordType::AAAA];
/// The start of the identifiers of sets with `whenDown: Stay`.
const STAY: &str = "stay/";
/// The slot (see `tree`) of the clients that no rule matches. It is the lowest, so that the others can refer to it.
const DEFAULT_SLOT: u32 = 0;

/// A policy with client rules in the form of Route 53.
#[derive(Default)]
pub(crate) struct Located {
    /// As in [`Native::sets`](crate::policy::Native::sets).
    pub sets: Option<Vec<RecordSet>>,
    /// What Route 53 cannot express, each as `FIELD: what happens instead`.
    pub limitations: SortedMap<String, Severity>,
}

/// The clients of one rule, or with `None`, all others.
struct Audience<'a> {
    rule: Option<&'a ClientRule>,
    /// The policy with their pools.
    policy: NamePolicy,
    /// The slot of their trees.
    slot: u32,
}

/// Where the trees of a name are stored.
#[derive(Clone, Copy)]
enum Layout {
    /// Each in the slot of its audience.
    Slots,
    /// At as few helpers as possible, for a name that is too large or too long for slots.
    Compact,
}

/// The tree of each address family that an audience has.
type Trees = SortedMap<RecordType, Node>;

/// One attempt to build all sets of a name.
struct Attempt<'a> {
    translator: &'a Translator<'a>,
    wanted: &'a WantedName,
    published: Option<&'a Group>,
    method: Method,
    result: Located,
}

impl Translator<'_> {
    /// Translates the policy of a name with its client rules, as far as Route 53 can express them.
    pub(crate) fn located(&self, name: &RoutedName, existing: Option<&CurrentName>) -> Located {
        let mut located = Located::default();
        let Some(policy) = name.policy.as_deref() else { return located };
        for rule in policy.rules.iter().map(|one| &one.rule).filter(|rule| !rule.clients.networks.is_empty()) {
            located.lose(rule, "Route 53 cannot match networks, so it goes by their country");
        }
        let rules: Vec<_> = policy.rules.iter().filter(|one| !locations(&one.rule).is_empty()).collect();
        if !rules.is_empty() {
            let mut audiences = vec![Audience { rule: None, policy: policy.clone(), slot: DEFAULT_SLOT }];
            audiences.extend(rules.iter().zip(0..).map(|(rule, position)| Audience::of(rule, position, policy)));
            let published = existing.filter(|one| one.ownership == Ownership::Ours).map(|one| &one.group);
            match self.locate(name, &audiences, published) {
                Ok(result) => {
                    located.sets = result.sets;
                    located.limitations.extend(result.limitations);
                    located.warn(unsupported_fields(policy));
                    return located;
                }
                Err(why) => {
                    for one in rules {
                        located.lose(&one.rule, &format!("{why}, so its clients get all pools"));
                    }
                }
            }
        }
        let native = self.native(name);
        located.sets = native.sets;
        located.warn(native.limitations);
        located
    }

    /// Builds the sets with the first usable way to detect a failed pool: Route 53 health checks, the load balancers'
    /// target health, or mcdns's own probes.
    fn locate(
        &self,
        name: &RoutedName,
        audiences: &[Audience<'_>],
        published: Option<&Group>,
    ) -> Result<Located, String> {
        if !has_only_pools(name) {
            return Err("the name also has addresses from another source".to_owned());
        }
        let wanted = &name.wanted;
        let attempt = |method| Attempt { translator: self, wanted, published, method, result: Located::default() };
        let mut failures = BTreeSet::new();
        let mut native_methods = [Method::Checks, Method::LoadBalancers].into_iter();
        let native = native_methods.find_map(|method| {
            audiences.iter().find_map(|one| self.pools_for(method, &wanted.owner, &one.policy))?;
            attempt(method).build(audiences).map_err(|why| failures.insert(method.limitation(&why))).ok()
        });
        let mut result = native.map_or_else(|| attempt(Method::Mcdns).build(audiences), Ok)?;
        result.warn(failures);
        Ok(result)
    }
}

impl Located {
    fn warn(&mut self, messages: BTreeSet<String>) {
        self.limitations.extend(messages.into_iter().map(|message| (message, Severity::Warning)));
    }

    /// Notes that some clients of a rule get pools that it does not select.
    fn lose(&mut self, rule: &ClientRule, what: &str) {
        let severity = if rule.is_strict() { Severity::Error } else { Severity::Warning };
        self.limitations.insert(limitation(rule, what), severity);
    }
}

impl<'a> Audience<'a> {
    fn of(routed: &'a RoutedRule, position: u32, general: &NamePolicy) -> Self {
        // Each tier has two ranks in the failover order, and the odd one is for pools of weight 0. With
        // `whenDown: Leave`, omit those pools, so that clients go to pools outside the rule instead.
        let usable = |pools: &[RoutedPool]| {
            pools.iter().filter(|pool| routed.rule.is_strict() || pool.rank.is_multiple_of(2)).cloned().collect()
        };
        let policy = NamePolicy {
            source: general.source.clone(),
            spec: general.spec.clone(),
            check: general.check.clone(),
            is_level: false,
            active: routed.active.clone(),
            healthy: usable(&routed.healthy),
            candidates: usable(&routed.candidates),
            rules: Vec::new(),
        };
        // A rule that becomes strict moves to another slot, so that a former leader can no longer send its clients away.
        let slot = DEFAULT_SLOT + 1 + 2 * position + u32::from(routed.rule.is_strict());
        Self { rule: Some(&routed.rule), policy, slot }
    }

    fn strict_rule(&self) -> Option<&'a ClientRule> {
        self.rule.filter(|rule| rule.is_strict())
    }

    /// Whether these clients certainly get the pools of `*` while their own are down. The clients of a country may get
    /// those of another rule's continent instead.
    fn leaves_to_default(&self, all: &[Audience<'_>]) -> bool {
        let Some(rule) = self.rule.filter(|rule| !rule.is_strict()) else { return false };
        let mut others = all.iter().filter(|other| other.slot != self.slot).filter_map(|other| other.rule);
        rule.clients.countries.is_empty() || others.all(|other| other.clients.continents.is_empty())
    }
}

impl Attempt<'_> {
    fn build(mut self, audiences: &[Audience<'_>]) -> Result<Located, String> {
        let mut trees = Vec::new();
        for audience in audiences {
            let mut own = self.trees_of(audience)?;
            if own.is_empty()
                && let Some(rule) = audience.strict_rule()
            {
                own = self.published_trees(rule);
                if own.is_empty() {
                    self.result.lose(rule, "none of its pools has had an address yet, so its clients get other pools");
                }
            }
            if !own.is_empty() {
                trees.push((audience, own));
            }
        }
        let families: Vec<_> = FAMILIES.into_iter().filter(|family| self.can_publish(*family, &trees)).collect();
        if families.is_empty() {
            return Err("the rules with `whenDown: Stay` have no address family in common".to_owned());
        }
        let sets_in = |layout| {
            let mut sets = Vec::new();
            for record_type in &families {
                sets.extend(self.emit(layout, *record_type, audiences, &trees)?);
            }
            self.translator.check_sets(self.wanted, &sets).map(|()| sets)
        };
        let sets = sets_in(Layout::Slots).or_else(|_| sets_in(Layout::Compact))?;
        Ok(Located { sets: Some(sets), ..self.result })
    }

    /// Returns the sets of one address family. The first audience is that of `*`.
    fn emit(
        &self,
        layout: Layout,
        record_type: RecordType,
        audiences: &[Audience<'_>],
        trees: &[(&Audience<'_>, Trees)],
    ) -> Result<Vec<RecordSet>, String> {
        let mut emitter = Emitter::new(self.translator, &self.wanted.owner, record_type);
        let mut branches = Vec::new();
        let mut default_link = None;
        for audience in audiences {
            let own = trees.iter().find(|(other, _)| other.slot == audience.slot);
            let tree = own.and_then(|(_, own)| own.get(&record_type)).cloned();
            let is_published = || audience.rule.and_then(|rule| self.published_set(rule, record_type)).is_some();
            let link = match (layout, tree, default_link.clone()) {
                (Layout::Compact, Some(tree), _) => emitter.link(tree)?,
                (Layout::Slots, Some(tree), _) => emitter.link_in_slot(audience.slot, tree)?,
                // One alias has the same effect as deleting the sets of all the rule's locations.
                (Layout::Slots, None, Some(default)) if audience.leaves_to_default(audiences) && is_published() => {
                    emitter.link_in_slot(audience.slot, Node::Leaf(default))?
                }
                (_, None, _) => continue,
            };
            if audience.rule.is_none() {
                default_link = Some(link.clone());
            }
            branches.extend(branches_to(link, audience.rule));
        }
        let mut sets = emitter.emit(Node::Choice(branches), true)?;
        sets.extend(emitter.nested);
        Ok(sets)
    }

    /// Builds the trees of an audience by this attempt's method, or else from the pools that mcdns has chosen as
    /// active.
    fn trees_of(&mut self, audience: &Audience<'_>) -> Result<Trees, String> {
        let pools_for = |method| self.translator.pools_for(method, &self.wanted.owner, &audience.policy);
        let Some(published) = pools_for(self.method).or_else(|| pools_for(Method::Mcdns)) else {
            return Ok(Trees::new());
        };
        let mut builder = Builder::new(self.translator, self.wanted, &audience.policy, published.check);
        let mut trees = Trees::new();
        for record_type in FAMILIES {
            let Some(tree) = builder.tree(record_type, &published.pools)? else { continue };
            // A new set identifier costs two changes of ownership records. Without tiers, a single pool keeps the one
            // that it has among others. With tiers, single pools replace each other, and so share one.
            let has_tiers = !audience.policy.spec.failover.tiers.is_empty();
            trees.insert(record_type, if has_tiers { tree.collapsed() } else { tree });
        }
        self.result.warn(builder.limitations);
        Ok(trees)
    }

    /// Reads the trees that were last published for a rule with `whenDown: Stay`.
    fn published_trees(&self, rule: &ClientRule) -> Trees {
        let Some(group) = self.published else { return Trees::new() };
        let tree = |record_type| Some((record_type, Node::published(group, self.published_set(rule, record_type)?)));
        FAMILIES.into_iter().filter_map(tree).collect()
    }

    /// Returns the published set of any location of a rule.
    fn published_set(&self, rule: &ClientRule, record_type: RecordType) -> Option<&RecordSet> {
        let prefix = identifier_prefix(rule);
        self.published?.sets_of(record_type).find(|set| has_prefix(set, &prefix))
    }

    /// Whether the name gets sets of an address family. If a rule's pools lack that family, Route 53 gives the rule's
    /// clients the addresses of `*`.
    fn can_publish(&mut self, record_type: RecordType, trees: &[(&Audience<'_>, Trees)]) -> bool {
        let lacking: Vec<_> = trees.iter().filter(|(_, own)| !own.contains_key(&record_type)).collect();
        if lacking.len() == trees.len() {
            return false;
        }
        if let Some(rule) = lacking.iter().find_map(|(audience, _)| audience.strict_rule()) {
            let what = format!("its pools have no {record_type} address, so no client gets one");
            self.result.warn([limitation(rule, &what)].into());
            return false;
        }
        for rule in lacking.iter().filter_map(|(audience, _)| audience.rule) {
            self.result
                .lose(rule, &format!("its pools have no {record_type} address, so its clients get those of others"));
        }
        true
    }
}

/// Returns a branch for each location of a rule, or with `None`, the default branch.
fn branches_to(mut set: RecordSet, rule: Option<&ClientRule>) -> Vec<Branch> {
    let Some(rule) = rule else {
        return vec![Branch {
            identifier: "default".to_owned(),
            routing: (COUNTRY, "*".to_owned()),
            node: Node::Leaf(set),
        }];
    };
    if rule.is_strict() {
        set = without_check(set);
        if let Some(evaluates) = set.properties.get_mut(EVALUATE) {
            "false".clone_into(evaluates);
        }
    }
    let branch = |(property, code): (&'static str, &str)| {
        // Some continents have the code of a country.
        let kind = if property == CONTINENT { "continent-" } else { "" };
        let identifier = format!("{}{kind}{code}", identifier_prefix(rule));
        Branch { identifier, routing: (property, code.to_owned()), node: Node::Leaf(set.clone()) }
    };
    locations(rule).into_iter().map(branch).collect()
}

/// Returns the routing property and its value for each place that a rule matches.
fn locations(rule: &ClientRule) -> Vec<(&'static str, &'static str)> {
    let countries = rule.clients.countries.iter().map(|country| country.code());
    let countries = countries.filter(|code| !UNLOCATED_COUNTRIES.contains(code)).map(|code| (COUNTRY, code));
    countries.chain(rule.clients.continents.iter().map(|continent| (CONTINENT, continent.code()))).collect()
}

fn identifier_prefix(rule: &ClientRule) -> String {
    format!("{}{}/", if rule.is_strict() { STAY } else { "leave/" }, rule.name)
}

fn has_prefix(set: &RecordSet, prefix: &str) -> bool {
    set.identifier.as_ref().is_some_and(|identifier| identifier.starts_with(prefix))
}

fn limitation(rule: &ClientRule, what: &str) -> String {
    format!("spec.clientRules: rule {}: {what}", rule.name)
}

/// Puts back the sets of rules with `whenDown: Stay`, and the nested sets behind them, that `reduced` has lost.
///
/// `reduced` is `published` with some targets removed. Without its set, a rule's clients would get other pools. If
/// `reduced` has no set of a type left, that type is not restored.
pub(crate) fn restore_strict_sets(published: &Group, reduced: Group) -> Group {
    let is_lost = |set: &&RecordSet| {
        let identifiers: Vec<_> = reduced.sets_of(set.record_type).map(|other| &other.identifier).collect();
        has_prefix(set, STAY) && !identifiers.is_empty() && !identifiers.contains(&&set.identifier)
    };
    let mut pending: Vec<_> = published.sets().iter().filter(is_lost).collect();
    if pending.is_empty() {
        return reduced;
    }
    let mut sets: SortedSet<_> = reduced.sets().iter().collect();
    while let Some(set) = pending.pop() {
        if sets.insert(set) {
            pending.extend(nested::sets_behind(published, set));
        }
    }
    Group::new(published.owner().clone(), sets.into_iter().cloned())
}
