//! Builds the DNS records of one `ServiceImport`, by the DNS specification of the Multi-Cluster Services (MCS) API
//! (KEP-1645).
//!
//! ```text
//!                    service.namespace.svc.zone   A, AAAA, and SRV for every port
//!    _port._protocol.service.namespace.svc.zone   SRV for a named port
//!   hostname.cluster.service.namespace.svc.zone   A and AAAA of an endpoint of a headless service
//!            cluster.service.namespace.svc.zone   A and AAAA of the Service in one cluster; only with Lighthouse
//! ```

use std::net::IpAddr;

use mcdns_dns::{OwnerName, RecordType, Rrset, SIGNATURE_ROOM, encoded_record_length, is_ldh_label, max_rrset_octets};
use mcdns_model::{
    ClusterName, Resource, ResourceKind,
    check::{Finding, Reason, Severity, shorten},
    collections::SortedMap,
    discovery::{ClusterSetOptions, ImportedPort, ImportedSlice, McsFact, SOURCE_CLUSTER_LABEL},
};

use super::imported::Exporters;
use crate::adapters::view::View;

/// Priority 0 and weight 100: all targets are equal.
const PRIORITY_AND_WEIGHT: [u8; 4] = [0, 0, 0, 100];

/// The records of a service while they are collected.
struct Service {
    name: OwnerName,
    records: SortedMap<(OwnerName, RecordType), Vec<Box<[u8]>>>,
    shared: SortedMap<OwnerName, Exporters>,
    /// Whether a name below the service's was too long.
    lacks_names: bool,
}

pub(super) fn cluster_set_ip(view: &mut View<'_>, addresses: &[IpAddr], ports: &[ImportedPort]) {
    let Some(mut service) = Service::of(view) else { return };
    if addresses.is_empty() {
        return cluster_ips(view, service);
    }
    check_ports(view, "spec.ports", ports);
    let name = service.name.clone();
    for address in addresses {
        service.add_address(&name, *address, None);
    }
    service.add_ports(&name, ports, None);
    service.finish(view);
}

/// Lighthouse, the MCS implementation of Submariner, assigns no `ClusterSetIP` by default. Its DNS server answers with
/// the cluster IP of a ready exporting cluster, preferably the local one, and with the ports that all exporters have.
fn cluster_ips(view: &mut View<'_>, mut service: Service) {
    let name = service.name.clone();
    let import = view.name();
    let slices = view.children(ResourceKind::ImportedSlice, &view.key.scope, &import).into_iter();
    let slices: Vec<_> = slices
        .filter_map(|one| if let Resource::ClusterIpSlice(slice) = one { Some(&**slice) } else { None })
        .collect();
    let ready =
        || slices.iter().flat_map(|slice| slice.ready.iter().map(|(address, _)| (slice.cluster.as_deref(), *address)));
    if ready().next().is_none() {
        let (why, help) = if slices.is_empty() {
            (
                "the import has no ClusterSetIP yet",
                "check the MCS controller of this cluster, which assigns the address",
            )
        } else {
            ("no exporting cluster has a ready endpoint", "check the Pods of the exported Service")
        };
        let finding = Finding::new(Reason::ImportWithoutAddress, format!("{name} has no records, because {why}"));
        return view.report(finding.field("spec.ips").help(help));
    }
    view.output.imported.prefers_local = true;
    for (cluster, address) in ready() {
        service.add_address(&name, address, Some(&cluster.unwrap_or_default().into()));
        if let Some(owner) = cluster.filter(|id| is_cluster_id(id)).and_then(|id| service.below(id)) {
            service.add_address(&owner, address, None);
        }
    }
    let mut ports = slices[0].ports.clone();
    ports.retain(|port| slices.iter().all(|slice| slice.ports.contains(port)));
    service.add_ports(&name, &ports, None);
    service.finish(view);
}

pub(super) fn headless(view: &mut View<'_>) {
    let Some(mut service) = Service::of(view) else { return };
    let name = service.name.clone();
    let import = view.name();
    for slice in view.children(ResourceKind::ImportedSlice, &view.key.scope, &import) {
        let slice = match slice {
            Resource::Mcs(fact) if let McsFact::Slice(slice) = &**fact => slice,
            Resource::ClusterIpSlice(slice) => &**slice,
            _ => continue,
        };
        let cluster = slice.cluster.as_deref().filter(|cluster| is_cluster_id(cluster));
        let exporter = ClusterName::from(slice.cluster.as_deref().unwrap_or_default());
        for (address, hostname) in &slice.ready {
            service.add_address(&name, *address, Some(&exporter));
            let host = match hostname.as_deref().filter(|hostname| is_ldh_label(hostname.as_bytes())) {
                Some(hostname) => hostname.to_owned(),
                None => address_label(*address),
            };
            if let Some(endpoint) = cluster.and_then(|cluster| service.below(&format!("{host}.{cluster}"))) {
                service.add_address(&endpoint, *address, None);
                service.add_ports(&endpoint, &slice.ports, Some(&exporter));
            }
        }
    }
    service.finish(view);
}

/// Reports the values of a slice that cannot be part of a name.
pub(in crate::adapters) fn check_slice(view: &mut View<'_>, slice: &ImportedSlice) {
    if let Some(cluster) = slice.cluster.as_deref().filter(|cluster| !is_cluster_id(cluster)) {
        let field = format!("metadata.labels[{SOURCE_CLUSTER_LABEL}]");
        view.report(invalid_label(cluster, "the endpoints get no names of their own and no SRV records").field(field));
    }
    let mut hostnames = slice.ready.iter().filter_map(|(_, hostname)| hostname.as_deref());
    if let Some(hostname) = hostnames.find(|hostname| !is_ldh_label(hostname.as_bytes())) {
        view.report(invalid_label(hostname, "the endpoint is named after its address").field("endpoints[].hostname"));
    }
    check_ports(view, "ports", &slice.ports);
}

fn check_ports(view: &mut View<'_>, field: &str, ports: &[ImportedPort]) {
    for port in ports.iter().filter(|port| !port.name.is_empty()) {
        if let Some(label) = port.invalid_label() {
            view.report(invalid_label(label, "the port gets no SRV name of its own").field(field));
        }
    }
}

fn invalid_label(label: &str, consequence: &str) -> Finding {
    let message = format!("`{}` is not a valid DNS label, so {consequence}", shorten(label));
    Finding::new(Reason::InvalidName, message).help("use at most 63 letters, digits and inner hyphens")
}

/// A cluster ID may have several labels, such as a name and a location.
fn is_cluster_id(id: &str) -> bool {
    id.split('.').all(|label| is_ldh_label(label.as_bytes()))
}

/// The label of an endpoint without a host name, as CoreDNS forms it.
fn address_label(address: IpAddr) -> String {
    let label = address.to_string().replace(['.', ':'], "-");
    if label.ends_with('-') { label + "0" } else { label }
}

impl Service {
    /// Starts collecting the records of the ServiceImport that is being processed; `None` if it can have none.
    fn of(view: &mut View<'_>) -> Option<Self> {
        let zone = &view.options.cluster_set.as_ref()?.zone;
        let import = view.name();
        if !is_ldh_label(import.name.as_bytes()) {
            view.report(invalid_label(&import.name, "the import has no records").field("metadata.name"));
            return None;
        }
        let text = format!("{}.{}.svc.{zone}", import.name, import.namespace);
        let name = OwnerName::parse(&text).inspect_err(|error| {
            let finding = Finding::new(Reason::InvalidName, format!("{text} is omitted: {error}"));
            view.report(finding.field("metadata.name").help("choose a shorter sources.clusterSet.zone"));
        });
        Some(Self { name: name.ok()?, records: SortedMap::new(), shared: SortedMap::new(), lacks_names: false })
    }

    fn below(&mut self, labels: &str) -> Option<OwnerName> {
        let name = labels.rsplit('.').try_fold(self.name.clone(), |name, label| name.child(label.as_bytes())).ok();
        self.lacks_names |= name.is_none();
        name
    }

    /// Adds a record. With an `exporter`, it is left out while that cluster is down or cordoned and another exporting
    /// cluster at the name is in a better state.
    fn add(&mut self, owner: OwnerName, record_type: RecordType, data: Box<[u8]>, exporter: Option<&ClusterName>) {
        if let Some(exporter) = exporter {
            self.shared.entry(owner.clone()).or_default().entry(exporter.clone()).or_default().insert(data.clone());
        }
        self.records.entry((owner, record_type)).or_default().push(data);
    }

    fn add_address(&mut self, owner: &OwnerName, address: IpAddr, exporter: Option<&ClusterName>) {
        let (record_type, data): (_, Box<[u8]>) = match address {
            IpAddr::V4(address) => (RecordType::A, Box::new(address.octets())),
            IpAddr::V6(address) => (RecordType::AAAA, Box::new(address.octets())),
        };
        self.add(owner.clone(), record_type, data, exporter);
    }

    fn add_ports(&mut self, target: &OwnerName, ports: &[ImportedPort], exporter: Option<&ClusterName>) {
        for port in ports {
            let data: Box<[u8]> =
                [&PRIORITY_AND_WEIGHT, &port.number.to_be_bytes()[..], target.as_wire()].concat().into();
            let labels = port.invalid_label().is_none().then(|| format!("_{}._{}", port.name, port.protocol));
            for owner in labels.and_then(|labels| self.below(&labels)).into_iter().chain([self.name.clone()]) {
                self.add(owner, RecordType::SRV, data.clone(), exporter);
            }
        }
    }

    /// Adds the records to `view.output`. An RRset that does not fit into a DNS message keeps its first records, in
    /// canonical order.
    fn finish(self, view: &mut View<'_>) {
        if self.lacks_names {
            let message = format!("names below {} are omitted: they, or one of their labels, are too long", self.name);
            view.report(Finding::new(Reason::InvalidName, message).help("use shorter host and port names"));
        }
        view.output.imported.shared = self.shared;
        for ((owner, record_type), mut data) in self.records {
            data.sort_unstable();
            data.dedup();
            let mut room = Some(max_rrset_octets(owner.as_wire()) - SIGNATURE_ROOM);
            let omitted = data.extract_if(.., |one| {
                room = room.and_then(|room| room.checked_sub(encoded_record_length(one)));
                room.is_none()
            });
            if let omitted @ 1.. = omitted.count() {
                let message =
                    format!("{owner} {record_type} lacks {omitted} records that do not fit into a DNS message");
                let finding = Finding::new(Reason::RrsetTooLarge, message).help("split the service");
                view.report(finding.with_severity(Severity::Warning));
            }
            view.output.imported.names.entry(owner).or_default().push(Rrset::new(
                record_type,
                ClusterSetOptions::TTL,
                data,
            ));
        }
    }
}
