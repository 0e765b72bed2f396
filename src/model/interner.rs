//! Interns the strings that repeat across objects, such as namespaces, to save memory.

#![expect(clippy::disallowed_types, reason = "the order of the set has no effect")]

use std::{collections::HashSet, sync::Arc};

use crate::{Object, ObjectKey, Resource, Scope};

/// Gives equal strings one allocation. Before it grows, it drops the strings that nothing else uses.
#[derive(Debug, Default)]
pub struct Interner(HashSet<Arc<str>>);

impl Interner {
    /// Shares the strings that repeat across objects and clusters, and frees spare capacity. No value changes.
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
            Resource::Service(service) => Arc::make_mut(service).fact.load_balancer.shrink_to_fit(),
            _ => {}
        }
        // The name of an EndpointSlice is random, so intern the name of its Service instead.
        self.share(match resource {
            Resource::Endpoints(endpoints) => &mut endpoints.service,
            Resource::Slice(slice) => &mut Arc::make_mut(slice).service,
            _ => &mut key.name,
        });
    }

    /// Shares one string.
    pub fn share(&mut self, text: &mut Arc<str>) {
        if let Some(known) = self.0.get(text) {
            *text = Arc::clone(known);
        } else {
            if self.0.len() == self.0.capacity() {
                self.0.retain(|known| Arc::strong_count(known) > 1);
                // Keeps the amortised cost of an insertion constant.
                self.0.reserve(self.0.len());
            }
            self.0.insert(Arc::clone(text));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ResourceKind;

    #[test]
    fn only_unused_strings_are_dropped() {
        let (mut interner, mut used) = (Interner::default(), Arc::from("shop"));
        interner.share(&mut used);
        for number in 0..1000 {
            interner.share(&mut format!("preview-{number}").into());
        }
        assert!(interner.0.contains(&used) && interner.0.len() < 10);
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
