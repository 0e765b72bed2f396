//! How Route 53 answers a query (Developer Guide, "How Amazon Route 53 chooses records when health checking is
//! configured").

use std::collections::BTreeMap;

use super::record::{RecordSet, Routing};

/// A query, with the latency and health data that its answer depends on.
#[derive(Clone, Copy, Default)]
pub struct Query<'a> {
    /// The type, as in `AAAA`.
    pub kind: &'a str,
    /// The region with the lowest latency; the others follow in alphabetical order.
    pub region: &'a str,
    /// The codes of the client's country and continent; empty if Route 53 cannot locate it.
    pub location: [&'a str; 2],
    /// The IDs of failing health checks, and the names of unhealthy load balancers with the final dot.
    pub failing: &'a [String],
}

impl Query<'_> {
    /// Returns each possible answer for a name, with its probability. An answer is the record values joined by spaces,
    /// or the name of a load balancer. An alias to a name without records gives the empty string.
    pub fn answers(self, sets: &[RecordSet], name: &str) -> BTreeMap<String, f64> {
        let all: Vec<&RecordSet> = self.at(sets, name).filter(|set| self.matches_location(set)).collect();
        let healthy: Vec<&RecordSet> = all.iter().copied().filter(|set| self.is_healthy(sets, set)).collect();
        let mut chosen = if healthy.is_empty() { all } else { healthy };
        let rank = |set: &RecordSet| match &set.routing {
            Some(Routing::Failover(role)) => (false, role.clone()),
            Some(Routing::Region(region)) => (region != self.region, region.clone()),
            // The smallest healthy area wins: the country, then the continent, then the default.
            Some(Routing::GeoLocation { continent: Some(_), .. }) => (true, String::new()),
            Some(Routing::GeoLocation { country: Some(country), .. }) => (country == "*", country.clone()),
            Some(Routing::Weight(weight)) => (*weight == 0, String::new()),
            _ => (false, String::new()),
        };
        let Some(best) = chosen.iter().map(|set| rank(set)).min() else { return [(String::new(), 1.0)].into() };
        chosen.retain(|set| rank(set) == best);
        if chosen[0].routing == Some(Routing::MultiValue) {
            let values: Vec<String> = chosen.iter().take(8).flat_map(|set| set.values.clone()).collect();
            return [(values.join(" "), 1.0)].into();
        }
        let weight = |set: &&RecordSet| {
            f64::from(if let Some(Routing::Weight(weight @ 1..)) = set.routing { weight } else { 1 })
        };
        let (total, mut answers) = (chosen.iter().map(weight).sum::<f64>(), BTreeMap::new());
        for set in &chosen {
            let inner = match &set.alias {
                Some(alias) if is_in_zone(set) => self.answers(sets, &alias.name),
                Some(alias) => [(alias.name.clone(), 1.0)].into(),
                None => [(set.values.join(" "), 1.0)].into(),
            };
            for (answer, share) in inner {
                *answers.entry(answer).or_default() += share * weight(set) / total;
            }
        }
        answers
    }

    fn at<'s>(self, sets: &'s [RecordSet], name: &str) -> impl Iterator<Item = &'s RecordSet> {
        sets.iter().filter(move |set| set.name == name && set.kind == self.kind)
    }

    /// Whether a set may answer the client (Developer Guide, "Geolocation routing"). Without a matching set or a default
    /// one, Route 53 gives no answer. The client is in no subdivision.
    fn matches_location(self, set: &RecordSet) -> bool {
        let [own_country, own_continent] = self.location;
        match &set.routing {
            Some(Routing::GeoLocation { subdivision: Some(_), .. }) => false,
            Some(Routing::GeoLocation { continent: Some(continent), .. }) => continent == own_continent,
            Some(Routing::GeoLocation { country: Some(country), .. }) => country == "*" || country == own_country,
            _ => true,
        }
    }

    fn is_healthy(self, sets: &[RecordSet], set: &RecordSet) -> bool {
        let is_target_healthy = match set.alias.as_ref().filter(|alias| alias.evaluate_target_health) {
            Some(alias) if is_in_zone(set) => self.at(sets, &alias.name).any(|set| self.is_healthy(sets, set)),
            // Only load balancers report the health of their targets.
            Some(alias) if alias.name.contains(".elb.") => !self.failing.contains(&alias.name),
            _ => true,
        };
        is_target_healthy && set.health_check.as_ref().is_none_or(|check| !self.failing.contains(check))
    }
}

/// Whether the set is an alias to a name in its own hosted zone. The fake's zone IDs start with zeros, unlike those of
/// Amazon's load balancers.
fn is_in_zone(set: &RecordSet) -> bool {
    set.alias.as_ref().is_some_and(|alias| alias.zone_id.starts_with("Z0000"))
}
