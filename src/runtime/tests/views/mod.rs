//! Split-horizon DNS in the simulations: no answer, transfer or publisher may have an address of another view.
//!
//! In a run with views, load balancers have a public address in addition to their private one. The simulated provider
//! and the clients of all other assertions use the internal view, so they expect the same addresses as without views.

use std::net::{IpAddr, Ipv4Addr};

use hickory_proto::{op::Message, rr::RecordType};
use mcdns_dns::{OwnerName, display_rdata};
use mcdns_engine::ServedView;
use mcdns_model::{LoadBalancerItem, discovery::targets, view::View};
use mcdns_publish::PublisherViews;
use mcdns_runtime::State;
use mcdns_serve::{Client, Responder, SnapshotStore, Transport};
use proptest::{collection::vec, prelude::*};

use crate::site::{Desired, respond};

pub(crate) const INTERNAL: &str = "internal";

/// The name, the only client and the addresses of each view.
const VIEWS: [(&str, &str, &str); 2] = [(INTERNAL, "127.0.0.1", "private"), ("public", "127.0.0.2", "public")];

/// Whether a run has views, and its steps. A step with views costs more, so these runs are shorter.
pub(crate) fn runs<S: Strategy>(step: fn() -> S, max_steps: usize) -> impl Strategy<Value = (bool, Vec<S::Value>)> {
    prop_oneof![4 => (Just(false), vec(step(), 1..max_steps)), 1 => (Just(true), vec(step(), 1..max_steps / 2))]
}

/// The value of `serve.views`.
pub(crate) fn settings(has_views: bool) -> Vec<View> {
    let list = |range: &str| Some(vec![range.parse().unwrap()]);
    let view =
        |(name, client, range): (&str, _, _)| View { name: name.into(), clients: list(client), addresses: list(range) };
    if has_views { VIEWS.map(view).into() } else { Vec::new() }
}

/// A load balancer with a private address. With views, it also has a public one that differs in the first octet.
pub(crate) fn load_balancer(private: Ipv4Addr, has_views: bool) -> Vec<LoadBalancerItem> {
    let mut public = private.octets();
    public[0] = 203;
    targets([private].into_iter().chain(has_views.then_some(public.into())).map(|address| address.to_string()))
}

/// The engine that a publisher of this view reads. Without views, the name is ignored.
pub(crate) fn publisher_engine<'a>(state: &'a State, view: &str) -> ServedView<'a> {
    let setting = (!state.engine().views().is_empty()).then(|| ("memory".to_owned(), view.to_owned()));
    PublisherViews::from_iter(setting).engine(state.engine(), "memory").unwrap()
}

/// Asserts that the answers, the transfer and the publisher of each view have only addresses of that view.
///
/// Returns whether each of them had an address. Every run must assert that once, because empty output always passes.
pub(crate) fn assert_separate(state: &State, store: &SnapshotStore) -> bool {
    let mut has_addresses = !state.engine().views().is_empty();
    for (view, (name, client, _)) in state.engine().views().iter().zip(VIEWS) {
        let mut responder = Responder::default().with_transfers(store.transfers().clone());
        let client = Client { address: (client.parse::<IpAddr>().unwrap(), 5353).into(), transport: Transport::Tcp };
        let mut query = |owner: &OwnerName, kind| -> Vec<IpAddr> {
            let messages = respond(store, &mut responder, &client, owner, kind);
            messages.iter().flat_map(Message::all_sections).filter_map(|record| record.data.ip_addr()).collect()
        };
        let (mut answered, mut published) = (Vec::new(), Vec::new());
        for wanted in Desired::in_view(state, name).names() {
            answered.extend(query(&wanted.owner, RecordType::A));
            published.extend(wanted.targets.iter().flat_map(|target| target.addresses.iter().copied()));
            for rrset in &wanted.rrsets {
                let texts = rrset.data().iter().map(|data| display_rdata(rrset.record_type, data));
                published.extend(texts.filter_map(|text| text.parse::<IpAddr>().ok()));
            }
        }
        let transferred = query(&crate::apex(), RecordType::AXFR);
        for (output, addresses) in
            [("an answer", answered), ("the transfer", transferred), ("the publisher", published)]
        {
            let leaked = addresses.iter().find(|address| !view.has_address(**address));
            assert_eq!(leaked, None, "{output} of the view {name} has an address of another view");
            has_addresses &= !addresses.is_empty();
        }
    }
    has_addresses
}
