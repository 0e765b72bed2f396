//! Decides which object the engine gets when two sources have one with the same key.
//!
//! For example, a server may read both a federation directory and the host. The file then overrides the object in the
//! host, which applies again when the file is deleted.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    Object, ObjectKey, Observation, Scope,
    check::{Finding, Reason},
    collections::{CollectBTree as _, SortedMap},
};

use crate::SourceId;

/// Gives one source precedence. A source never deletes an object that the other still has.
#[derive(Debug)]
pub struct Overlay {
    source: SourceId,
    upper: BTreeSet<ObjectKey>,
    lower: SortedMap<ObjectKey, Arc<Object>>,
}

impl Overlay {
    /// Starts with the objects from the state directory: `upper` are those of the overriding `source`, and `lower`
    /// those of the others.
    pub fn between(source: SourceId, upper: &[(ObjectKey, Arc<Object>)], lower: &[(ObjectKey, Arc<Object>)]) -> Self {
        Self {
            source,
            upper: upper.iter().map(|(key, _)| key.clone()).collect_btree(),
            lower: lower.iter().cloned().collect(),
        }
    }

    /// Rewrites the observations of one source so that they describe the merged objects.
    pub(crate) fn merge(&mut self, source: SourceId, observations: &mut Vec<Observation>) {
        observations.retain_mut(|Observation { key, object }| {
            if source != self.source {
                match object {
                    Some(object) => self.lower.insert(key.clone(), object.clone()),
                    None => self.lower.remove(key),
                };
                return !self.upper.contains(key);
            }
            if object.is_some() {
                self.upper.insert(key.clone());
            } else {
                self.upper.remove(key);
                *object = self.lower.get(key).cloned();
            }
            true
        });
    }

    /// Forgets the objects that the engine has removed from members. A source reports no deletions for the objects of a
    /// member that it no longer watches.
    pub(crate) fn forget_removed(&mut self, accepted: &[Observation]) {
        for Observation { key, object } in accepted {
            if object.is_none() && matches!(key.scope, Scope::Member(_)) {
                self.lower.remove(key);
            }
        }
    }

    /// One warning for each overridden object.
    pub(crate) fn findings(&self) -> impl Iterator<Item = Finding> {
        // Skip auxiliary objects, which mcdns derives from part of another object. That object already gets the
        // warning.
        self.upper.iter().filter(|key| self.lower.contains_key(key) && !key.kind.is_companion()).map(|key| {
            let message = format!("is defined by two sources; the {} takes precedence", self.source.0);
            Finding::new(Reason::DuplicateSource, message).about(key).help("remove one of the definitions")
        })
    }
}
