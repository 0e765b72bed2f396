//! Evaluates the `spec.placement` of a FederatedService or FederatedIngress, which selects the clusters that get the
//! object.

use std::collections::BTreeMap;

use super::{LabelOperator, LabelRequirement, LabelSelector, PlacementFact};
use crate::ClusterName;

/// A set of clusters.
#[derive(Debug, Clone, Copy)]
pub enum ClusterSelection<'a> {
    /// The clusters with these names.
    Named(&'a [ClusterName]),
    /// The clusters whose labels match.
    Matching(&'a LabelSelector),
}

impl ClusterSelection<'_> {
    /// Whether the cluster with this name and these labels is in the set.
    pub fn includes(self, cluster: &str, labels: &BTreeMap<String, String>) -> bool {
        match self {
            Self::Named(names) => names.iter().any(|name| **name == *cluster),
            Self::Matching(selector) => selector.matches(labels),
        }
    }
}

impl PlacementFact {
    /// Returns the selected clusters. A list, even an empty one, overrides the selector.
    pub fn selection(&self) -> ClusterSelection<'_> {
        match (&self.clusters, &self.selector) {
            (None, Some(selector)) => ClusterSelection::Matching(selector),
            (names, _) => ClusterSelection::Named(names.as_deref().unwrap_or_default()),
        }
    }

    /// True if the object is placed in the cluster of this name and these labels. The explicit list wins over
    /// the selector whenever it is present, also when empty; without either the object is placed nowhere.
    pub fn includes(&self, cluster: &str, labels: &BTreeMap<String, String>) -> bool {
        self.selection().includes(cluster, labels)
    }
}

impl LabelSelector {
    /// True if every requirement holds.
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.requirements.iter().all(|requirement| requirement.holds(labels))
    }

    /// Returns the selector in the syntax of `kubectl --selector` and of API queries.
    pub fn to_query(&self) -> String {
        let requirement = |one: &LabelRequirement| {
            let key = &one.key;
            let values = one.values.join(",");
            match one.operator {
                LabelOperator::In if one.values.len() == 1 => format!("{key}={values}"),
                LabelOperator::In => format!("{key} in ({values})"),
                LabelOperator::NotIn => format!("{key} notin ({values})"),
                LabelOperator::Exists => key.clone(),
                LabelOperator::DoesNotExist => format!("!{key}"),
            }
        };
        self.requirements.iter().map(requirement).collect::<Vec<_>>().join(",")
    }

    /// Returns the arguments of `kubectl label` that make an object match.
    pub fn label_arguments(&self) -> Vec<String> {
        let argument = |one: &LabelRequirement| match one.operator {
            LabelOperator::In | LabelOperator::Exists => {
                format!("{}={}", one.key, one.values.first().map_or("true", String::as_str))
            }
            LabelOperator::NotIn | LabelOperator::DoesNotExist => format!("{}-", one.key),
        };
        self.requirements.iter().map(argument).collect()
    }
}

impl LabelRequirement {
    fn holds(&self, labels: &BTreeMap<String, String>) -> bool {
        let value = labels.get(&self.key);
        match self.operator {
            LabelOperator::In => value.is_some_and(|value| self.values.contains(value)),
            LabelOperator::NotIn => value.is_none_or(|value| !self.values.contains(value)),
            LabelOperator::Exists => value.is_some(),
            LabelOperator::DoesNotExist => value.is_none(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    fn selector(operator: LabelOperator, values: &[&str]) -> PlacementFact {
        let values = values.iter().map(|&value| value.to_owned()).collect();
        let requirement = LabelRequirement { key: "tier".to_owned(), operator, values };
        PlacementFact { clusters: None, selector: Some(LabelSelector { requirements: vec![requirement] }) }
    }

    #[test]
    fn an_explicit_list_wins_even_when_empty() {
        let everywhere = LabelSelector::default();
        let nowhere = PlacementFact { clusters: Some(Vec::new()), selector: Some(everywhere.clone()) };
        assert!(!nowhere.includes("c1", &labels(&[])));
        let all = PlacementFact { clusters: None, selector: Some(everywhere) };
        assert!(all.includes("c1", &labels(&[])));
        assert!(!PlacementFact::default().includes("c1", &labels(&[])));
    }

    #[test]
    fn selectors_follow_kubernetes() {
        let gold = labels(&[("tier", "gold")]);
        let none = labels(&[]);
        assert!(selector(LabelOperator::In, &["gold"]).includes("c", &gold));
        assert!(!selector(LabelOperator::In, &["gold"]).includes("c", &none));
        assert!(!selector(LabelOperator::NotIn, &["gold"]).includes("c", &gold));
        assert!(selector(LabelOperator::NotIn, &["gold"]).includes("c", &none));
        assert!(selector(LabelOperator::Exists, &[]).includes("c", &gold));
        assert!(selector(LabelOperator::DoesNotExist, &[]).includes("c", &none));
    }
}
