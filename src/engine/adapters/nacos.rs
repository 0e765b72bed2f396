//! Derives DNS names and their addresses from the services in a Nacos registry.
//!
//! A Nacos service is treated like a Kubernetes Service. Its namespace is the `targetNamespace` that the settings give
//! its group, and its name is the Nacos name converted to a DNS label.

use mcdns_model::{
    ClusterName, LoadBalancerItem, NamespacedName, Resource, ResourceKind, Scope, WorkloadKind, WorkloadRef,
    check::{Finding, Reason, Severity, shorten},
    collections::SortedMap,
    discovery::{NacosFact, NacosInstance, SourceKind},
    export::{EndpointCount, Export, Outside},
};

use super::view::View;

pub(super) fn derive(view: &mut View<'_>, service: &NacosFact) {
    if !view.options.has(SourceKind::Nacos) || !is_in_use(service, view) {
        return;
    }
    let Some(label) = &service.label else {
        let finding = Finding::new(Reason::InvalidName, "its name cannot be converted to a DNS label");
        let help = "use at most 63 letters, digits and inner `-`, `_`, `.` or `:`";
        return view.report(finding.help(help));
    };
    let name = NamespacedName { namespace: view.key.namespace.clone(), name: label.clone() };
    if let Some(owner) = owner(view, &name).filter(|owner| owner.id != service.id) {
        let message = format!("the name {name} belongs to the Nacos service {}", shorten(&owner.id));
        let help = "rename one of them, or give their groups different values of targetNamespace";
        return view.report(Finding::new(Reason::NameClaimed, message).help(help));
    }
    if service.empty_since.is_some() {
        let message = "Nacos reports no instance; the last ones stay in use for the grace period";
        let finding = Finding::new(Reason::NoInstances, message).with_severity(Severity::Warning);
        view.report(finding.help("after a restart of Nacos, instances register again by themselves"));
    }

    let mut weights = service.instances.iter().map(|instance| instance.weight).filter(|weight| *weight > 0);
    let is_weighted = weights.next().is_some_and(|first| weights.any(|weight| weight != first));
    // One pool for each member, and one for each address outside the members.
    let mut pools: SortedMap<(ClusterName, bool), Vec<&NacosInstance>> = SortedMap::new();
    for instance in &service.instances {
        let member = instance.cluster.as_ref().filter(|cluster| view.cluster(cluster).is_some());
        let pool = member.map_or_else(|| (instance.address.to_string().into(), true), |member| (member.clone(), false));
        pools.entry(pool).or_default().push(instance);
    }
    let workload = WorkloadRef { kind: WorkloadKind::Service, name };
    for ((pool, is_outside), instances) in pools {
        let ready = instances.iter().filter(|instance| instance.weight > 0);
        let listed = instances.iter().filter(|instance| is_outside || instance.weight > 0);
        let addresses = listed.map(|one| LoadBalancerItem { ip: Some(one.address.to_string().into()), hostname: None });
        let outside_instance = if is_outside { instances.first() } else { None };
        let outside = outside_instance.map(|instance| {
            Box::new(Outside { region: instance.region.clone(), availability_zone: instance.availability_zone.clone() })
        });
        let export = Export {
            endpoints: Some(EndpointCount { ready: ready.clone().count(), total: instances.len() }),
            weight: is_weighted.then(|| ready.map(|instance| instance.weight).fold(0, u32::saturating_add)),
            outside,
            ..Export::new(SourceKind::Nacos, pool, addresses.collect())
        };
        view.export(&workload, export);
    }
}

/// Returns the Nacos service that owns a name. Among the services in use that map to the name, that is the one with
/// exactly this spelling, or else the first by ID. Unlike age, this order is the same on all replicas.
fn owner<'a>(view: &mut View<'a>, name: &NamespacedName) -> Option<&'a NacosFact> {
    let rivals = view.children(ResourceKind::NacosService, &Scope::Host, name).into_iter();
    let rivals = rivals.filter_map(|fact| if let Resource::Nacos(rival) = fact { Some(&**rival) } else { None });
    rivals.filter(|rival| is_in_use(rival, view)).min_by_key(|rival| (rival.name != name.name, &rival.id))
}

/// Whether a service has instances, counting those that are kept for the grace period.
fn is_in_use(service: &NacosFact, view: &mut View<'_>) -> bool {
    !service.instances.is_empty() && service.empty_since.is_none_or(|since| view.is_in_grace(since))
}
