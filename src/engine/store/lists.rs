//! Tells absent objects from unread ones. An object is absent only if its *list*, all objects of its kind in its
//! cluster, has been read completely; otherwise nothing is known about it.

use mcdns_model::{ClusterFact, ClusterName, HostAddressesFact, ObjectKey, ResourceKind};

use super::Model;

/// The result of looking for something that may not have been read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lookup<T> {
    /// It exists.
    Found(T),
    /// Its list has been read, and does not have it.
    Absent,
    /// Its list has not been read.
    Unread,
}

impl Model {
    /// Whether the objects of a kind in a member have been listed completely, now or before an outage or a restart.
    pub(crate) fn is_listed(&self, cluster: &ClusterName, kind: ResourceKind) -> bool {
        let member = self.members.get(cluster);
        match kind {
            // ServiceImports have watches of their own. A member from a federation directory (`origin` is set) is read
            // all at once.
            ResourceKind::ServiceImport | ResourceKind::ImportedSlice => {
                member.is_some_and(|member| member.origin.is_some())
                    || self.contains(&ObjectKey::imports_listed(cluster))
            }
            _ if self.reported.replaces(cluster, ResourceKind::Service) => self.reported.members.contains_key(cluster),
            _ => member.is_some_and(|member| member.observed),
        }
    }

    /// Looks something up among the objects of a kind in a member. A list that is incomplete is not consulted.
    pub(crate) fn look_up<T>(
        &self,
        cluster: &ClusterName,
        kind: ResourceKind,
        find: impl FnOnce() -> Option<T>,
    ) -> Lookup<T> {
        if self.is_listed(cluster, kind) { find().map_or(Lookup::Absent, Lookup::Found) } else { Lookup::Unread }
    }

    /// Looks up the addresses of a host name. They are unread until a resolver has answered.
    pub(crate) fn addresses_of(&self, host: &str) -> Lookup<&HostAddressesFact> {
        match self.host_addresses.get(host) {
            None => Lookup::Unread,
            Some(answer) if answer.addresses.is_empty() => Lookup::Absent,
            Some(answer) => Lookup::Found(answer),
        }
    }
}

/// Returns those of `kinds` that cannot be read in a cluster now, so that what is known of them may be out of date.
pub(crate) fn stale_kinds(cluster: &ClusterFact, kinds: &[ResourceKind]) -> impl Iterator<Item = ResourceKind> {
    kinds.iter().copied().filter(|kind| cluster.unreadable.contains_key(kind))
}

#[cfg(test)]
mod tests {
    use mcdns_model::{Observation, Resource};

    use super::*;

    #[test]
    fn an_object_is_absent_only_after_its_list_was_read() {
        let (mut model, ohio) = (Model::default(), ClusterName::from("ohio"));
        let states = |model: &Model| {
            [ResourceKind::Service, ResourceKind::ServiceImport].map(|kind| model.look_up(&ohio, kind, || None::<()>))
        };
        assert_eq!(states(&model), [Lookup::Unread, Lookup::Unread]);
        model.apply(&Observation::new(ObjectKey::observed_member(&ohio), Resource::Member));
        assert_eq!(states(&model), [Lookup::Absent, Lookup::Unread]);
        model.apply(&Observation::imports_listed(&ohio));
        assert_eq!(states(&model), [Lookup::Absent, Lookup::Absent]);
    }
}
