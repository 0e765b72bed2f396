//! Where a cluster is: region and availability zones, from its nodes or as the host knows it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::is_ldh_label;
use serde::{Deserialize, Serialize};

use super::{ClusterFact, NodeFact};
use crate::{Origin, collections::CollectBTree as _};

/// Region and availability zones of one cluster, both as written and as they go into names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locality {
    /// Region as the cluster has it, for status.
    pub written_region: Option<Arc<str>>,
    /// Availability zones as the cluster has them, for status.
    pub written_availability_zones: Vec<Arc<str>>,
    /// Region as a label in normal form; none if it is missing or cannot be a label.
    pub region: Option<Box<str>>,
    /// Availability zones as labels in normal form; empty without a region.
    pub availability_zones: BTreeSet<Box<str>>,
}

/// What is observed of a member, apart from services and ingresses.
#[derive(Debug, Clone, Default)]
pub struct MemberFacts {
    /// True while the member is observed, even if nothing is in it.
    pub observed: bool,
    /// The member's place in a file, for findings.
    pub origin: Option<Origin>,
    /// Nodes by name; the order decides whose region counts.
    pub nodes: BTreeMap<Arc<str>, NodeFact>,
}

/// Converts a region or an availability zone to a DNS label in lower case. Whitespace is not trimmed. Returns `None`
/// unless the text has only letters, digits and inner hyphens (RFC 5890 section 2.3.1), and at most 63 octets.
pub fn level_label(written: &str) -> Option<Box<str>> {
    let label = written.to_ascii_lowercase();
    is_ldh_label(label.as_bytes()).then(|| label.into_boxed_str())
}

impl Locality {
    /// Returns the region from the labels of a member's nodes. It takes precedence over the region in the cluster's
    /// status.
    pub fn region_of_nodes(member: &MemberFacts) -> Option<&Arc<str>> {
        member.nodes.values().find_map(|node| node.region.as_ref().filter(|region| !region.is_empty()))
    }

    /// Returns the locality of a cluster. Node labels take precedence: the first node, by name, that has a region label
    /// gives the region, and all nodes of that region give the availability zones. If no node has a region label, both
    /// come from the cluster's status in the host.
    pub fn of_cluster(cluster: &ClusterFact, member: Option<&MemberFacts>) -> Self {
        let nodes = member.into_iter().flat_map(|member| member.nodes.values());
        let region = member.and_then(Self::region_of_nodes).cloned();
        let (written_region, written_availability_zones) = match region {
            Some(region) => {
                let availability_zones: BTreeSet<Arc<str>> = nodes
                    .filter(|node| node.region.as_ref().is_some_and(|other| other.eq_ignore_ascii_case(&region)))
                    .filter_map(|node| node.availability_zone.clone())
                    .filter(|availability_zone| !availability_zone.is_empty())
                    .collect_btree();
                (Some(region), availability_zones.into_iter().collect())
            }
            None => (
                cluster.region.clone().filter(|region| !region.is_empty()),
                cluster.availability_zones.iter().filter(|written| !written.is_empty()).cloned().collect::<Vec<_>>(),
            ),
        };
        let region = written_region.as_deref().and_then(level_label);
        let availability_zones = match region {
            Some(_) => written_availability_zones.iter().filter_map(|written| level_label(written)).collect_btree(),
            None => BTreeSet::new(),
        };
        Self { written_region, written_availability_zones, region, availability_zones }
    }

    /// Which levels are missing and why, one phrase each; empty when all are there.
    pub fn missing(&self) -> Vec<String> {
        let mut missing = Vec::new();
        match (&self.written_region, &self.region) {
            (None, _) => missing.push("no region, so only the global level is published".to_owned()),
            (Some(written), None) => {
                missing.push(format!("region `{written}` is not a valid label, so only the global level is published"));
            }
            (Some(_), Some(_)) if self.written_availability_zones.is_empty() => {
                missing.push("no availability zone, so only the global and region levels are published".to_owned());
            }
            (Some(_), Some(_)) => {
                let unusable = self.written_availability_zones.iter().filter(|written| level_label(written).is_none());
                missing.extend(unusable.map(|written| {
                    format!("availability zone `{written}` is not a valid label, so that level is missing")
                }));
            }
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(region: &str, availability_zone: &str) -> NodeFact {
        let label = |text: &str| (!text.is_empty()).then(|| text.into());
        NodeFact { region: label(region), availability_zone: label(availability_zone) }
    }

    fn member(nodes: &[(&str, NodeFact)]) -> MemberFacts {
        MemberFacts {
            observed: true,
            origin: None,
            nodes: nodes.iter().map(|(name, node)| ((*name).into(), node.clone())).collect(),
        }
    }

    fn from_host(region: &str, availability_zones: &[&str]) -> ClusterFact {
        ClusterFact {
            region: Some(region.into()),
            availability_zones: availability_zones.iter().map(|&written| written.into()).collect(),
            ..ClusterFact::default()
        }
    }

    #[test]
    fn nodes_win_over_the_status_that_the_host_has() {
        let nodes = member(&[("b", node("us", "us2")), ("a", node("us", "us1")), ("c", node("eu", "eu1"))]);
        let locality = Locality::of_cluster(&from_host("old", &["old1"]), Some(&nodes));
        assert_eq!(locality.region.as_deref(), Some("us"));
        assert_eq!(locality.availability_zones.iter().map(|label| &**label).collect::<Vec<_>>(), ["us1", "us2"]);
    }

    #[test]
    fn without_labels_on_nodes_the_host_status_stays() {
        let nodes = member(&[("a", node("", ""))]);
        assert_eq!(Locality::of_cluster(&from_host("us", &["us1"]), Some(&nodes)).region.as_deref(), Some("us"));
    }

    #[test]
    fn the_first_node_that_has_a_region_gives_it() {
        let nodes = member(&[("a", node("", "nowhere")), ("b", node("us", "us1"))]);
        let locality = Locality::of_cluster(&ClusterFact::default(), Some(&nodes));
        assert_eq!(locality.written_availability_zones, ["us1".into()]);
    }

    #[test]
    fn labels_are_lower_cased_and_never_trimmed() {
        assert_eq!(level_label("RegionOne").as_deref(), Some("regionone"));
        for bad in ["", " us", "us_east", "a.b", "-us", "us-", &"x".repeat(64)] {
            assert_eq!(level_label(bad), None, "{bad}");
        }
        let locality = Locality::of_cluster(&from_host("us_east", &["us1"]), None);
        assert_eq!((locality.region.clone(), locality.availability_zones.len()), (None, 0));
        assert_eq!(
            locality.missing(),
            ["region `us_east` is not a valid label, so only the global level is published"]
        );
    }
}
