//! Interns what repeats across objects and clusters, such as namespaces, to save memory.

#![expect(clippy::disallowed_types, reason = "the order of the sets has no effect")]

use std::{
    collections::HashSet,
    hash::{Hash, Hasher},
    sync::Arc,
};

use crate::{Object, ObjectKey, Resource, Scope};

/// Gives equal values one allocation. Before it grows, it drops the values that nothing else uses.
#[derive(Debug, Default)]
pub struct Interner {
    strings: HashSet<Arc<str>>,
    slices: HashSet<SharedSlice>,
}

/// An EndpointSlice that has only a Service name and counts. Members that run the same application have equal ones.
#[derive(Debug, PartialEq, Eq)]
struct SharedSlice(Arc<Object>);

impl Hash for SharedSlice {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if let Resource::Slice(slice) = &self.0.resource {
            (&slice.service, slice.ready, slice.total).hash(state);
        }
    }
}

impl Interner {
    /// Shares what repeats across objects and clusters, and frees spare capacity. No value changes.
    pub fn compact(&mut self, key: &mut ObjectKey, object: &mut Arc<Object>) {
        if let Scope::Member(cluster) = &mut key.scope {
            self.share(cluster);
        }
        self.share(&mut key.namespace);
        let Some(Object { resource, origin, .. }) = Arc::get_mut(object) else { return };
        if let Some(origin) = origin {
            self.share(&mut origin.file);
        }
        match resource {
            Resource::LoadBalancer(items) => items.shrink_to_fit(),
            Resource::Service(service) => Arc::make_mut(service).load_balancer.shrink_to_fit(),
            _ => {}
        }
        // The name of an EndpointSlice is random, so intern the name of its Service instead.
        self.share(match resource {
            Resource::Endpoints(endpoints) => &mut endpoints.service,
            Resource::Slice(slice) => &mut Arc::make_mut(slice).service,
            _ => &mut key.name,
        });
        self.share_slice(object);
    }

    fn share_slice(&mut self, object: &mut Arc<Object>) {
        let Resource::Slice(slice) = &object.resource else { return };
        let is_unique =
            object.uid.is_some() || object.origin.is_some() || !slice.nodes.is_empty() || !slice.pods.is_empty();
        if is_unique {
            return;
        }
        let candidate = SharedSlice(Arc::clone(object));
        if let Some(known) = self.slices.get(&candidate) {
            *object = Arc::clone(&known.0);
        } else {
            insert(&mut self.slices, candidate, |known| Arc::strong_count(&known.0) > 1);
        }
    }

    /// Shares one string.
    pub fn share(&mut self, text: &mut Arc<str>) {
        if let Some(known) = self.strings.get(text) {
            *text = Arc::clone(known);
        } else {
            insert(&mut self.strings, Arc::clone(text), |known| Arc::strong_count(known) > 1);
        }
    }
}

fn insert<T: Hash + Eq>(set: &mut HashSet<T>, value: T, is_used: fn(&T) -> bool) {
    if set.len() == set.capacity() {
        set.retain(is_used);
        // Keeps the amortised cost of an insertion constant.
        set.reserve(set.len());
    }
    set.insert(value);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ResourceKind, discovery::SliceFact};

    fn slice(interner: &mut Interner, cluster: &str, ready: usize) -> Arc<Object> {
        let mut key = ObjectKey::member(&cluster.into(), ResourceKind::DiscoveredSlice, "shop", "web-x7k2p");
        let fact = SliceFact { service: "web".into(), ready, total: 1000, ..SliceFact::default() };
        let mut object = Arc::new(Object::new(Resource::Slice(fact.into())));
        interner.compact(&mut key, &mut object);
        object
    }

    #[test]
    fn equal_slices_are_shared_while_they_are_used() {
        let mut interner = Interner::default();
        let used = slice(&mut interner, "a", 0);
        for ready in 1..1000 {
            assert_ne!(slice(&mut interner, "a", ready), used);
        }
        assert!(Arc::ptr_eq(&slice(&mut interner, "b", 0), &used));
        assert!(interner.slices.len() < 10);
    }

    #[test]
    fn only_unused_strings_are_dropped() {
        let (mut interner, mut used) = (Interner::default(), Arc::from("shop"));
        interner.share(&mut used);
        for number in 0..1000 {
            interner.share(&mut format!("preview-{number}").into());
        }
        assert!(interner.strings.contains(&used) && interner.strings.len() < 10);
    }

    #[test]
    fn a_service_has_one_name_in_all_clusters() {
        let service = |cluster: &str| {
            let key = ObjectKey::member(&cluster.into(), ResourceKind::Service, "shop", "web");
            (key, Arc::new(Object::new(Resource::LoadBalancer(Vec::new()))))
        };
        let (mut interner, mut services) = (Interner::default(), ["a", "b"].map(service));
        for (key, object) in &mut services {
            interner.compact(key, object);
        }
        assert_eq!(services, ["a", "b"].map(service));
        let [(one, _), (other, _)] = services;
        assert!(Arc::ptr_eq(&one.name, &other.name) && Arc::ptr_eq(&one.namespace, &other.namespace));
    }
}
