//! The operator's manifests, the simulated mistakes, and the answers that each mistake may change.

use std::collections::BTreeMap;

use mcdns_model::{
    DomainFact, DomainRules, IngressRecordFact, NamespaceRule, ObjectKey, RecordId, Resource, ResourceKind,
    ServiceRecordFact, discovery::SYSTEM_NAMESPACE, traffic::Policy,
};

use super::{
    super::world::{
        AGENT, Host, RECORDS, SITES, Values, World, cluster_key, domain_fact, domain_key, policy_for, policy_key,
        site_of, workloads,
    },
    Answers,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Mistake {
    DeleteAll(ResourceKind),
    DeleteRecord,
    /// Deletes a Domain or a policy whose harmless edit has not been applied at the other sites.
    DeleteNewest(ResourceKind),
    /// Deletes the Site at this offset from the local site in [`SITES`].
    DeleteSite(usize),
    DeleteSites,
    DeleteReports,
    MisspellZone,
    MisspellNamespaces,
    MisspellRules,
    MisspellDomainRef,
    /// Misspells `sources.discovery.domain`.
    MisspellSetting,
    /// Applies a Domain from before the namespace `blog` was admitted.
    ApplyOldDomain,
    /// Applies a policy from before it had a health check.
    ApplyOldPolicy,
    /// Upgrades without the values file, which also removes the chart's Domain and turns discovery off.
    UseDefaultValues,
    /// Installs the original values and objects in an empty host.
    Rebuild,
    ExpireTokens,
}

fn record_key(index: usize) -> ObjectKey {
    let (namespace, name) = RECORDS[index];
    ObjectKey::host(ResourceKind::ServiceRecord, namespace, name)
}

fn rules_key() -> ObjectKey {
    ObjectKey::host(ResourceKind::DomainRules, SYSTEM_NAMESPACE, "galactic")
}

fn domain(zone: &str, namespaces: &[&str]) -> Resource {
    let allowed_namespaces = Some(namespaces.iter().map(|name| (*name).into()).collect());
    Resource::Domain(DomainFact { allowed_namespaces, ..domain_fact(zone) }.into())
}

fn record(domain: &str) -> Resource {
    Resource::ServiceRecord(ServiceRecordFact { domain_ref: domain.into(), ..ServiceRecordFact::default() }.into())
}

fn shop_records() -> Vec<RecordId> {
    workloads().chain(RecordId::of(&record_key(0))).collect()
}

/// The correct configuration.
pub(super) fn manifests() -> BTreeMap<ObjectKey, Resource> {
    let blog_records = RecordId::of(&record_key(1)).into_iter().collect();
    BTreeMap::from([
        (domain_key(), domain("example.com", &["blog", "shop"])),
        (record_key(0), record("galactic")),
        (record_key(1), record("galactic")),
        (policy_key(), policy_for(shop_records(), 0)),
        (ObjectKey::host(ResourceKind::TrafficPolicy, "blog", "all"), policy_for(blog_records, 0)),
    ])
}

/// Applies [`manifests`]. Like `kubectl apply`, it leaves an equal object unchanged.
pub(super) fn apply_manifests(world: &mut World, site: usize) {
    let had_rules = world.hosts[site].objects.remove(&rules_key()).is_some();
    for (key, resource) in manifests() {
        let is_equal = world.hosts[site].objects.get(&key).is_some_and(|object| object.resource == resource);
        if !is_equal || had_rules && key == domain_key() {
            world.put(site, key, resource);
        }
    }
}

/// Adds 30 Ingress host names, and returns one of them. Namespace rules restrict only host names, so a misspelt rule
/// then affects most of the zone.
pub(super) fn add_hosts(world: &mut World, site: usize) -> &'static str {
    let hosts = (0..30).map(|number| format!("h{number}.www.example.com")).collect();
    let key = ObjectKey { kind: ResourceKind::IngressRecord, ..record_key(0) };
    world.put(site, key, Resource::IngressRecord(IngressRecordFact { hosts, ttl: 0 }));
    "h0.www.example.com"
}

/// Makes the site's copy of the Domain or of a policy the newest, without changing an answer.
pub(super) fn edit_harmlessly(world: &mut World, site: usize, kind: ResourceKind) {
    if kind == ResourceKind::Domain {
        world.put(site, domain_key(), domain("example.com", &["blog", "shop", "wiki"]));
    } else {
        world.put(site, policy_key(), policy_for(shop_records(), 1));
    }
}

impl Mistake {
    pub(super) fn make(self, world: &mut World, site: usize) {
        let host = &mut world.hosts[site];
        match self {
            Self::DeleteAll(kind) | Self::DeleteNewest(kind) => {
                let is_status = |other| (kind, other) == (ResourceKind::TrafficPolicy, ResourceKind::PolicyStatus);
                host.objects.retain(|key, _| key.kind != kind && !is_status(key.kind));
            }
            Self::DeleteRecord => drop(host.objects.remove(&record_key(0))),
            Self::DeleteSite(offset) => host.delete_site((site + offset) % SITES.len()),
            Self::DeleteSites => (0..SITES.len()).for_each(|other| host.delete_site(other)),
            Self::DeleteReports => host.reports = Default::default(),
            Self::MisspellZone => world.put(site, domain_key(), domain("exmaple.com", &["blog", "shop"])),
            Self::MisspellNamespaces => world.put(site, domain_key(), domain("example.com", &["blog", "shpo"])),
            Self::MisspellRules => {
                let rule = |namespace: &str, name: &str| NamespaceRule {
                    namespace: namespace.into(),
                    names: [name.to_owned()].into(),
                };
                let namespace_rules = Some(vec![rule("blog", "*.example.com"), rule("shop", "*.wwww.example.com")]);
                let rules = DomainRules { namespace_rules, ..DomainRules::default() };
                world.put(site, rules_key(), Resource::DomainRules(rules.into()));
                // The rules are part of the Domain, so its generation increases.
                world.put(site, domain_key(), manifests()[&domain_key()].clone());
            }
            Self::MisspellDomainRef => world.put(site, record_key(0), record("galatic")),
            Self::MisspellSetting => world.values[site].domain = Some("galatic"),
            Self::ApplyOldDomain => world.put(site, domain_key(), domain("example.com", &["shop"])),
            Self::ApplyOldPolicy => {
                let policy = Policy { targets: shop_records(), ..Policy::default() };
                world.put(site, policy_key(), Resource::TrafficPolicy(policy.into()));
            }
            Self::UseDefaultValues => {
                host.objects.remove(&domain_key());
                world.values[site] = Values::default();
            }
            Self::Rebuild => {
                *host = Host::default();
                world.add_cluster(site);
                apply_manifests(world, site);
            }
            Self::ExpireTokens => world.expired = Some(site),
        }
    }

    /// Undoes the mistake by applying the correct objects. For a rebuilt site or expired tokens, also simulates
    /// `mcdns link`.
    pub(super) fn undo(self, world: &mut World, site: usize) {
        apply_manifests(world, site);
        world.hosts[site].deleted_sites.clear();
        match self {
            Self::DeleteAll(ResourceKind::Cluster) => world.add_cluster(site),
            Self::ExpireTokens => world.expired = None,
            Self::Rebuild => {
                world.links.get_mut(SITES[site]).unwrap().epoch = world.next_number();
                world.write_links();
            }
            _ => {}
        }
    }

    /// The answers wherever the mistake takes effect. `is_sole` means that no other site has copies of the objects.
    pub(super) fn effect(self, mut answers: Answers, world: &World, site: usize, is_sole: bool) -> Answers {
        let (removed, unchecked): (&[&str], &[&str]) = match self {
            Self::DeleteAll(ResourceKind::Cluster) => {
                for answer in answers.values_mut() {
                    answer.retain(|address| site_of(*address) != site);
                }
                return answers;
            }
            Self::MisspellDomainRef => (&["api"], &[]),
            Self::ApplyOldDomain => (&["news"], &[]),
            Self::ApplyOldPolicy => (&[], &["web", "api"]),
            _ if !is_sole => return answers,
            Self::DeleteRecord => (&["api"], &[]),
            Self::DeleteAll(ResourceKind::ServiceRecord) => (&["api", "news"], &[]),
            Self::DeleteAll(ResourceKind::TrafficPolicy) | Self::DeleteNewest(ResourceKind::TrafficPolicy) => {
                (&[], &["web", "api", "news"])
            }
            _ => return answers,
        };
        for name in removed {
            answers.get_mut(name).unwrap().clear();
        }
        for name in unchecked {
            answers.get_mut(name).unwrap().insert(world.address(AGENT));
        }
        answers
    }

    /// Whether the mistake leaves the Sites or the credentials of the sites different.
    pub(super) fn affects_links(self) -> bool {
        matches!(self, Self::DeleteSite(_) | Self::DeleteSites | Self::Rebuild | Self::ExpireTokens)
    }

    /// The object that a finding must name.
    pub(super) fn object(self, site: usize) -> String {
        let key = match self {
            Self::DeleteSite(offset) => return format!("Site {}", SITES[(site + offset) % SITES.len()]),
            Self::DeleteSites | Self::DeleteReports | Self::Rebuild | Self::ExpireTokens => {
                return format!("Site {}", SITES[site]);
            }
            Self::DeleteAll(ResourceKind::Cluster) => cluster_key(site),
            Self::DeleteAll(ResourceKind::ServiceRecord) | Self::DeleteRecord | Self::MisspellDomainRef => {
                record_key(0)
            }
            Self::DeleteAll(ResourceKind::TrafficPolicy)
            | Self::DeleteNewest(ResourceKind::TrafficPolicy)
            | Self::ApplyOldPolicy => policy_key(),
            _ => domain_key(),
        };
        key.to_string()
    }
}
