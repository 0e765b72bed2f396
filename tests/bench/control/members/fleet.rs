//! Many simulated members, each on its own port, and the host in which they are registered.

use std::{collections::BTreeSet, net::Ipv4Addr, sync::Arc};

use anyhow::Context;
use axum::Router;
use serde_json::{Value, json};
use support::{
    api_server::{ApiServer, Resource, TlsServer},
    federation::{Federation, Shape},
};

use super::{
    collection::Collection,
    objects::{NODES, Place, Service, node},
};
use crate::control::{federation::Served, served::shape};

/// How many EndpointSlices of each member change.
const CHANGING: usize = 8;

/// How large a fleet is.
#[derive(Clone, Copy)]
pub(super) struct Size {
    pub(super) members: u32,
    /// The number of global DNS names. Each has a labelled Service in four members.
    pub(super) names: u32,
    /// The number of unpublished Services in each member.
    pub(super) unpublished: u32,
}

/// The members and their host.
pub(super) struct Fleet {
    pub(super) members: Vec<Member>,
    pub(super) served: Served,
}

/// A running member.
pub(super) struct Member {
    pub(super) server: TlsServer,
    place: Place,
    nodes: Arc<Collection>,
    services: Arc<Collection>,
    slices: Arc<Collection>,
    /// In the order of their slices, which are the first of the collection.
    labelled: Vec<Labelled>,
}

/// A labelled Service in one member.
struct Labelled {
    service: Service,
    global_name: String,
    load_balancer: Ipv4Addr,
}

/// The EndpointSlice of a labelled Service, whose readiness the benchmark changes.
pub(super) struct Slice<'a> {
    member: &'a Member,
    index: usize,
    is_ready: bool,
}

impl Fleet {
    pub(super) fn start(size: Size) -> anyhow::Result<Self> {
        let (served, clusters) = Served::without_members(Shape { clusters: size.members, ..shape(size.names) })?;
        let mut members = Vec::new();
        for ((number, cluster), labelled) in (0..).zip(clusters).zip(distribute(&served.federation)?) {
            members.push(Member::start(&served, number, cluster, labelled, size.unpublished)?);
        }
        Ok(Self { members, served })
    }

    /// Picks the slices that change: one of every member, then a second of every member, and so on. No two have the
    /// same DNS name, so that a name never loses all its addresses.
    pub(super) fn changing_slices(&self) -> Vec<Slice<'_>> {
        let mut names = BTreeSet::new();
        let mut slices = Vec::new();
        for _ in 0..CHANGING {
            for member in &self.members {
                let index = member.labelled.iter().position(|one| names.insert(&one.global_name));
                slices.extend(index.map(|index| Slice { member, index, is_ready: true }));
            }
        }
        slices
    }
}

/// Returns the labelled Services of each member. Every member gets one in each round. Each round starts one member
/// later, so that the same members do not share all their names.
fn distribute(federation: &Federation) -> anyhow::Result<Vec<Vec<Labelled>>> {
    let members = federation.shape().clusters as usize;
    let mut by_member: Vec<Vec<Labelled>> = (0..members).map(|_| Vec::new()).collect();
    let mut count = 0;
    for record in 0..federation.shape().records {
        for load_balancer in federation.addresses(record) {
            let labelled = &mut by_member[(count + count / members) % members];
            let global_name = federation.global_name(record);
            let service = Service::labelled(labelled.len().try_into()?, &global_name, load_balancer);
            labelled.push(Labelled { service, global_name, load_balancer });
            count += 1;
        }
    }
    Ok(by_member)
}

impl Member {
    /// Serves the member that `cluster`, a KubeFedCluster, describes.
    fn start(
        served: &Served,
        number: u32,
        cluster: Value,
        labelled: Vec<Labelled>,
        unpublished: u32,
    ) -> anyhow::Result<Self> {
        let text = |value: &Value| value.as_str().map(str::to_owned).context("a cluster has no location");
        let status = &cluster["status"];
        let place = Place { number, region: text(&status["region"])?, availability_zone: text(&status["zones"][0])? };
        let first = u32::try_from(labelled.len())?;
        let others: Vec<_> = (first..first + unpublished).map(|index| Service::unpublished(index, &place)).collect();
        let all = || labelled.iter().map(|one| &one.service).chain(&others);

        let nodes = Collection::new("v1", "Node", (0..NODES).map(|number| node(&place, number)).collect());
        let services = Collection::new("v1", "Service", all().map(|one| one.json(&place)).collect());
        let slices = all().map(|one| one.initial_slice(&place)).collect();
        let slices = Collection::new("discovery.k8s.io/v1", "EndpointSlice", slices);
        let rest = ApiServer::member();
        rest.add_resource(Resource { api_version: "v1", kind: "Namespace", plural: "namespaces" });
        let metadata = json!({"name": "kube-system", "uid": place.uid()});
        rest.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}));
        let router = Router::new()
            .route("/api/v1/nodes", nodes.route())
            .route("/api/v1/services", services.route())
            .route("/apis/discovery.k8s.io/v1/endpointslices", slices.route())
            .fallback_service(rest.router());
        Ok(Self { server: served.join(cluster, router), place, nodes, services, slices, labelled })
    }

    /// Changes the EndpointSlices of all its labelled Services.
    pub(super) fn set_readiness(&self, is_ready: bool) {
        for (index, labelled) in self.labelled.iter().enumerate() {
            self.slices.replace(index, |version| labelled.service.slice(&self.place, is_ready, version));
        }
    }

    /// Whether its Nodes, Services and EndpointSlices are all being watched.
    pub(super) fn is_watched(&self) -> bool {
        self.nodes.is_watched() && self.services.is_watched() && self.slices.is_watched()
    }
}

impl Slice<'_> {
    /// Makes all its endpoints unready, or ready again.
    pub(super) fn toggle(&mut self) {
        self.is_ready = !self.is_ready;
        let service = &self.labelled().service;
        self.member.slices.replace(self.index, |version| service.slice(&self.member.place, self.is_ready, version));
    }

    pub(super) fn is_ready(&self) -> bool {
        self.is_ready
    }

    /// The DNS name whose answer depends on this slice.
    pub(super) fn global_name(&self) -> &str {
        &self.labelled().global_name
    }

    /// Whether an answer for that name agrees with the slice's readiness.
    pub(super) fn is_reflected_in(&self, addresses: &[Ipv4Addr]) -> bool {
        !addresses.is_empty() && addresses.contains(&self.labelled().load_balancer) == self.is_ready
    }

    fn labelled(&self) -> &Labelled {
        &self.member.labelled[self.index]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_member_has_as_many_names_and_none_twice() {
        for members in [10, 50, 500] {
            let federation = Federation::new(Shape { clusters: members, ..shape(members * 50 / 4) }).unwrap();
            for labelled in distribute(&federation).unwrap() {
                let names: BTreeSet<_> = labelled.iter().map(|one| &one.global_name).collect();
                assert_eq!(labelled.len(), 50);
                assert_eq!(names.len(), 50);
            }
        }
    }
}
