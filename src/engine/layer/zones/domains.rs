//! Reads the Domains, and reports their mistakes.

use std::{net::IpAddr, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName, Object, ObjectKey, Resource, ResourceKind, Scope,
    check::{Finding, FindingCode, mistakes::host_correction},
    collections::{CollectBTree as _, SortedMap},
};

use super::{DomainInfo, default_server};
use crate::{
    options::{NameServer, Options},
    store::{DomainVersion, Model},
};

impl DomainInfo {
    /// Takes the zone and the rules that a Domain has or had at one time.
    pub(crate) fn of(version: &DomainVersion) -> Self {
        let DomainVersion { domain: name, zone: apex, allowed_namespaces, rules, .. } = version.clone();
        Self { apex, allowed_namespaces, rules, created: None, name, name_server: None, alternatives: Vec::new() }
    }
}

pub(super) fn read_domains(
    model: &Model,
    options: &Options,
    findings: &mut Vec<Finding>,
) -> SortedMap<Arc<str>, Vec<DomainInfo>> {
    let mut domains = SortedMap::new();
    for (key, object) in &model.domains {
        let Resource::Domain(fact) = &object.resource else { continue };
        if key.namespace != options.system_namespace {
            findings.push(
                about(FindingCode::DomainNamespace, key, object, "a Domain outside the system namespace is ignored")
                    .field("metadata.namespace")
                    .help(format!("move it to {}", options.system_namespace)),
            );
            continue;
        }
        if let Some(refused) = &fact.refused
            && let Err(error) = OwnerName::parse_host(refused, false)
        {
            let message = format!("`{refused}` is not a valid zone name: {error}; the zone {} stays", fact.domain);
            findings.push(bad_name(key, object, refused, &message));
        }
        match OwnerName::parse_host(&fact.domain, false) {
            Ok(apex) => {
                let name_server = read_name_server(key, object, fact.name_server.as_deref(), &apex, options, findings);
                let rules = match model.resource(ResourceKind::DomainRules, &Scope::Host, key) {
                    Some((_, Resource::DomainRules(rules))) => rules.clone(),
                    _ => Arc::default(),
                };
                let allowed_namespaces =
                    fact.allowed_namespaces.as_ref().map(|all| Arc::new(all.iter().cloned().collect_btree()));
                let created = object.created;
                let name = key.name.clone();
                let domain = DomainInfo {
                    apex,
                    allowed_namespaces,
                    rules,
                    created,
                    name,
                    name_server,
                    alternatives: Vec::new(),
                };
                findings.extend(domain.rule_findings().into_iter().map(|finding| locate(finding, key, object)));
                let mut by_zone = vec![domain];
                for held in model.held_domains.iter().filter(|held| held.domain == key.name) {
                    let name_server = read_name_server(
                        key,
                        object,
                        held.name_server.as_deref(),
                        &held.zone,
                        options,
                        &mut Vec::new(),
                    );
                    let held = DomainInfo { created, name_server, ..DomainInfo::of(held) };
                    match by_zone.iter_mut().find(|other| other.apex == held.apex) {
                        Some(other) => other.alternatives.push(held),
                        None => by_zone.push(held),
                    }
                }
                domains.insert(key.name.clone(), by_zone);
            }
            Err(error) => {
                let message = format!("`{}` is not a valid zone name: {error}", fact.domain);
                findings.push(bad_name(key, object, &fact.domain, &message));
            }
        }
    }
    domains
}

fn bad_name(key: &NamespacedName, object: &Object, written: &str, message: &str) -> Finding {
    let help = host_correction(written).unwrap_or_else(|| "use a host name such as example.com".to_owned());
    about(FindingCode::DomainName, key, object, message).field("domain").help(help)
}

/// Reads `nameServer`. A host name becomes the target of the NS record. An IP address becomes the address of
/// `ns1.<apex>`.
fn read_name_server(
    key: &NamespacedName,
    object: &Object,
    written: Option<&str>,
    apex: &OwnerName,
    options: &Options,
    findings: &mut Vec<Finding>,
) -> Option<NameServer> {
    let written = written.filter(|written| !written.is_empty())?;
    if let Ok(address) = written.parse::<IpAddr>() {
        return Some(default_server(apex, vec![address.to_canonical()]));
    }
    match OwnerName::parse_host(written, false) {
        Ok(name) => Some(NameServer { name, addresses: Vec::new() }),
        Err(error) => {
            let server = default_server(apex, options.advertise.clone()).name;
            findings.push(
                about(
                    FindingCode::NameServer,
                    key,
                    object,
                    &format!("`{written}` is not a valid name server: {error}"),
                )
                .field("nameServer")
                .help(format!("use a host name or an IP address; until then the zone has {server}")),
            );
            None
        }
    }
}

pub(super) fn shared_apex(first: &DomainInfo, other: &DomainInfo, model: &Model, options: &Options) -> Finding {
    let key = NamespacedName { namespace: options.system_namespace.clone(), name: other.name.clone() };
    let message = format!("Domain {} also uses {}; discovered Services have names under both", first.name, other.apex);
    let finding = match model.domains.get(&key) {
        Some(object) => about(FindingCode::DomainShared, &key, object, &message),
        None => Finding::new(FindingCode::DomainShared, message),
    };
    finding.field("domain").help(format!(
        "the older one, {}, sets the name servers; delete one of them once no client uses its names",
        first.name
    ))
}

fn about(code: FindingCode, key: &NamespacedName, object: &Object, message: &str) -> Finding {
    locate(Finding::new(code, message), key, object)
}

pub(crate) fn locate(finding: Finding, key: &NamespacedName, object: &Object) -> Finding {
    finding
        .with_subject(ObjectKey::host(ResourceKind::Domain, &key.namespace, &key.name))
        .at_origin(object.origin.as_ref())
}
