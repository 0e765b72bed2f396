//! Checks the proxy behind each address of a route or an Ingress, however that address was found.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    NamespacedName, Scope,
    export::{Hop, HopState, Path},
};

use super::{references::Reference, view::View};

impl View<'_> {
    /// Adds to the exports of an adapter the Services whose load balancers have their addresses, or else those of
    /// their Gateways.
    pub(super) fn check_proxies(&mut self) {
        if self.key.scope == Scope::Host {
            return;
        }
        let (mut exports, mut known) = (std::mem::take(&mut self.output.exports), BTreeMap::new());
        for (_, export) in &mut exports {
            let Some(forwarding) = export.forwarding.as_mut().filter(|one| one.path.proxies.is_empty()) else {
                continue;
            };
            let forwarding = Arc::make_mut(forwarding);
            for item in &export.addresses {
                // An annotated target leads to the addresses in the status.
                let behind = forwarding.load_balancers.iter().filter(|_| !forwarding.load_balancers.contains(item));
                let mut found = Path::default();
                for candidates in [vec![item], behind.collect()] {
                    for text in candidates.into_iter().flat_map(|one| one.ip.iter().chain(&one.hostname)) {
                        found.add(known.entry(text.clone()).or_insert_with(|| {
                            let services = self.referring(Reference::Address(text.clone()));
                            self.proxy(&services)
                        }));
                    }
                    if !found.hops.is_empty() {
                        break;
                    }
                }
                found.blocked.extend(found.is_down().then(|| item.clone()));
                forwarding.path.add(&found);
            }
            if forwarding.path.proxies.is_empty() {
                let services = forwarding.gateways.iter().map(|name| self.referring(Reference::Gateway(name.clone())));
                let services: Vec<_> = services.collect();
                let mut found = self.proxy(&services.concat());
                if found.is_down() && !services.iter().any(Vec::is_empty) {
                    found.blocked.extend(export.addresses.iter().cloned());
                }
                forwarding.path.add(&found);
            }
        }
        self.output.exports = exports;
    }

    /// Describes the proxy behind some Services. A Service without any EndpointSlice is no evidence.
    pub(super) fn proxy(&mut self, services: &[&NamespacedName]) -> Path {
        let mut path = Path::default();
        for &name in services {
            let (state, text) = match self.has_ready_proxy(name) {
                Some(true) => (HopState::Up, "has ready Pods"),
                Some(false) => (HopState::Down, "has no ready Pod"),
                None => (HopState::Unknown, "has no known EndpointSlice"),
            };
            path.hops.insert(Hop { state, text: format!("the proxy Service {name} {text}").into() });
            path.proxies.insert(name.clone());
        }
        path
    }
}
