//! What a simulated server answers, reports and publishes.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::from_fn,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use hickory_proto::{
    op::{Message, Query, ResponseCode},
    rr::{self, Name},
};
use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, display_rdata};
use mcdns_engine::EmptyLevels;
use mcdns_memory::{Memory, Store};
use mcdns_model::{check::Reason, steering::Target};
use mcdns_plan::{Content, GuardOptions, ManagerId, PlanOptions, WantedName};
use mcdns_publish::{NamesToPublish, OmittedLevels, PublishedZone, RoutedName, WantedSource};
use mcdns_runtime::State;
use mcdns_serve::{AccessList, Answer, Client, Policy, Responder, SnapshotStore, Transport};
use tokio::sync::watch;

use super::{Server, apex};
use crate::views;

pub(crate) type Addresses = BTreeSet<Ipv4Addr>;

impl Server {
    /// Queries the IPv4 addresses of a name; `None` for SERVFAIL.
    pub(crate) fn query(&self, name: &OwnerName) -> Option<Addresses> {
        self.query_family(name, false).map(only_ipv4)
    }

    pub(crate) fn query_family(&self, name: &OwnerName, is_ipv6: bool) -> Option<BTreeSet<IpAddr>> {
        let record_type = if is_ipv6 { rr::RecordType::AAAA } else { rr::RecordType::A };
        let reply = self.reply(name, record_type);
        let addresses = reply.answers.iter().filter_map(|record| record.data.ip_addr());
        (reply.metadata.response_code != ResponseCode::ServFail).then(|| addresses.collect())
    }

    /// Queries the TTL of a name's IPv4 addresses, if it has any.
    pub(crate) fn query_ttl(&self, name: &OwnerName) -> Option<Ttl> {
        self.reply(name, rr::RecordType::A).answers.first().map(|record| record.ttl)
    }

    fn reply(&self, name: &OwnerName, record_type: rr::RecordType) -> Message {
        let client = Client { address: (Ipv4Addr::LOCALHOST, 53).into(), transport: Transport::Udp };
        respond(&self.store, &mut self.responder.borrow_mut(), &client, name, record_type).remove(0)
    }

    /// Returns the last octets of the IPv4 addresses that the zone has at a name.
    pub(crate) fn last_octets(&self, name: &OwnerName) -> Vec<u8> {
        let zone = self.state.engine().default_view().snapshot().zone(&apex()).unwrap();
        let rrsets = zone.entry(name).map_or_default(|entry| entry.rrsets);
        let data = rrsets.iter().filter(|rrset| rrset.record_type == RecordType::A).flat_map(Rrset::data);
        data.map(|address| address[3]).collect()
    }

    pub(crate) fn has_finding(&self, reason: Reason) -> bool {
        self.state.diagnostics().iter().any(|finding| finding.reason == reason)
    }
}

/// Returns the messages of the response to a query. Only a zone transfer has more than one.
pub(crate) fn respond(
    store: &SnapshotStore,
    responder: &mut Responder,
    client: &Client,
    name: &OwnerName,
    record_type: rr::RecordType,
) -> Vec<Message> {
    let mut request = Message::query();
    request.add_query(Query::query(Name::from_ascii(name.fqdn()).unwrap(), record_type));
    let mut policy = Policy::default();
    policy.other_zones.transfer = AccessList::loopback();
    match responder.respond(&store.load(), &policy, &request.to_vec().unwrap(), client) {
        Answer::Message(reply) => vec![Message::from_vec(reply.octets).unwrap()],
        Answer::Transfer(mut transfer) => {
            let mut octets = Vec::new();
            from_fn(|| transfer.next_message(&mut octets).then(|| Message::from_vec(&octets).unwrap())).collect()
        }
        Answer::Silence => panic!("every query gets a response"),
    }
}

fn only_ipv4(addresses: BTreeSet<IpAddr>) -> Addresses {
    addresses.into_iter().filter_map(|address| if let IpAddr::V4(one) = address { Some(one) } else { None }).collect()
}

pub(crate) fn manager() -> ManagerId {
    "simulation".parse().unwrap()
}

/// A publisher without a deletion guard, which would hide wrong deletions from the assertions.
pub(crate) fn published_zone(provider: Arc<Memory>, leads: &watch::Sender<bool>) -> PublishedZone {
    let guard = GuardOptions { percent: 100, ..GuardOptions::default() };
    PublishedZone::new(provider, manager(), apex(), PlanOptions::default(), guard, Arc::new(leads.subscribe()))
}

/// The IPv4 addresses of a name at the provider.
pub(crate) fn published(provider: &Store, name: &OwnerName) -> Addresses {
    only_ipv4(published_family(provider, name, false))
}

pub(crate) fn published_family(provider: &Store, name: &OwnerName, is_ipv6: bool) -> BTreeSet<IpAddr> {
    let record_type = if is_ipv6 { RecordType::AAAA } else { RecordType::A };
    let sets = provider.sets(&apex()).remove(name).unwrap_or_default();
    let Some(set) = sets.into_iter().find(|set| set.record_type == record_type) else { return [].into() };
    let Content::Data(data) = set.content else { panic!("no name is an alias") };
    data.iter().map(|data| display_rdata(record_type, data).parse().unwrap()).collect()
}

/// The names of the zone, why some may be missing, and their known targets.
pub(crate) struct Desired(Option<Vec<WantedName>>, Option<String>, BTreeMap<OwnerName, BTreeSet<Target>>);

impl Desired {
    pub(crate) fn of(state: &State) -> Self {
        Self::in_view(state, views::INTERNAL)
    }

    pub(crate) fn names(&self) -> &[WantedName] {
        self.0.as_deref().unwrap_or_default()
    }

    pub(crate) fn in_view(state: &State, view: &str) -> Self {
        let engine = views::publisher_engine(state, view);
        let names = NamesToPublish(&engine, EmptyLevels::Omit, OmittedLevels::NONE).all(&apex());
        Self(names, state.unread().next().map(str::to_owned), engine.known_targets(None))
    }
}

impl WantedSource for Desired {
    fn names(&self, _: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let names = self.0.as_ref()?.iter().filter(|name| owners.is_none_or(|owners| owners.contains(&name.owner)));
        Some(names.cloned().map(RoutedName::from).collect())
    }

    fn known_targets(&self, _: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        self.2.clone()
    }

    fn incomplete(&self) -> Option<String> {
        self.1.clone()
    }
}
