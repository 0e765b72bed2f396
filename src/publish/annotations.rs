//! The interface of a provider that can publish the provider annotations of external-dns, such as `set-identifier` and
//! `aws-weight`.
//!
//! Other providers never see the annotations, and publish the plain records.

use mcdns_dns::OwnerName;
use mcdns_engine::{AnnotatedSet, NameAnnotations};
use mcdns_model::{ClusterName, Routing, collections::SortedMap};
use mcdns_plan::Group;

use crate::{RoutedName, Translation, Unpublishable};

/// The annotations of each name that has any.
pub(crate) type AnnotationsByName = SortedMap<OwnerName, NameAnnotations>;

/// Desired names and their annotations, read at the same moment.
#[derive(Debug, Clone, Default)]
pub struct AnnotatedNames {
    /// The names.
    pub names: Vec<RoutedName>,
    /// The annotations of each name that has any.
    pub annotations: SortedMap<OwnerName, NameAnnotations>,
}

/// The annotations at one name.
#[derive(Debug, Clone, Copy)]
pub struct AnnotationsAtName<'a> {
    /// The record sets to publish instead of the merged records.
    pub sets: &'a [AnnotatedSet],
    /// Without sets, the adjustments of the merged records.
    pub adjustments: &'a SortedMap<ClusterName, Routing>,
    /// Whether another writer has records at the name that rule out a CNAME.
    pub has_foreign_records: bool,
}

/// Publishes the provider annotations of external-dns.
pub trait AnnotationRouter {
    /// Like [`Publisher::translate_routed`](crate::Publisher::translate_routed).
    fn translate_annotated(&self, name: &RoutedName, at: AnnotationsAtName<'_>) -> Result<Translation, Unpublishable>;

    /// Describes what the provider leaves out of the policy of a name with annotations.
    fn limitation_with_annotations(&self, name: &RoutedName) -> Option<String>;

    /// Whether the zone at `apex` is written to the hosted zone with this ID.
    fn is_hosted_zone(&self, apex: &OwnerName, id: &str) -> bool;

    /// Returns the group with weights instead of failover roles, if the provider would refuse those because it cannot
    /// check a primary.
    fn failover_as_weights(&self, group: &Group) -> Option<Group>;
}

impl<'a> AnnotationsAtName<'a> {
    /// Selects what the annotations ask for.
    pub fn new(annotations: &'a NameAnnotations, has_foreign_records: bool) -> Self {
        Self { sets: &annotations.sets, adjustments: &annotations.adjustments, has_foreign_records }
    }
}

impl From<Vec<RoutedName>> for AnnotatedNames {
    fn from(names: Vec<RoutedName>) -> Self {
        Self { names, annotations: SortedMap::new() }
    }
}
