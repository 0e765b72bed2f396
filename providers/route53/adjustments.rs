//! Applies the annotations of external-dns that need no set identifier to the merged records of a name: `alias`,
//! `aws-evaluate-target-health`, `aws-health-check-id` and `aws-target-hosted-zone`.
//!
//! A record set gets the annotations of the clusters that supply its targets. If they differ, the first cluster by name
//! decides.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{ClusterName, Routing, collections::SortedMap, steering::ClusterTarget};
use mcdns_plan::{Content, RecordSet, Unpublishable, WantedName, type_family};
use mcdns_publish::{RoutedName, Translation};

use crate::{
    alias::is_cloudfront,
    properties::is_true,
    siblings::{ONLY_SET, make_weighted},
    translate::{Translator, host_name, hosts},
    wire::{EVALUATE, HEALTH_CHECK, TARGET_ZONE},
};

/// The annotations of a name's objects.
#[derive(Clone, Copy)]
struct Adjustments<'a> {
    wanted: &'a WantedName,
    by_cluster: &'a SortedMap<ClusterName, Routing>,
}

impl<'a> Adjustments<'a> {
    /// Returns a property of the clusters that supply `host`, or without a host, any target.
    fn get(self, property: &str, host: Option<&OwnerName>) -> Option<&'a str> {
        let targets = &self.wanted.targets;
        let is_selected = |one: &ClusterTarget| host.is_none() || host_name(&one.target).as_ref() == host;
        // A CNAME whose target does not resolve has no `targets`, and is the same in all clusters.
        let supplies = |cluster: &ClusterName| {
            targets.is_empty() || targets.iter().any(|one| one.cluster == *cluster && is_selected(one))
        };
        let mut supplying = self.by_cluster.iter().filter(|(cluster, _)| supplies(cluster));
        supplying.find_map(|(_, routing)| routing.properties.get(property)).map(String::as_str)
    }

    /// Sets the health check of a set, and whether an alias evaluates target health.
    fn apply(self, set: &mut RecordSet) {
        let host = if let Content::Alias(host) = &set.content { Some(host) } else { None };
        if let Some(id) = self.get(HEALTH_CHECK, host) {
            set.properties.insert(HEALTH_CHECK.to_owned(), id.trim().to_owned());
        }
        if let Some(host) = host
            && let Some(value) = self.get(EVALUATE, Some(host))
        {
            set.properties.insert(EVALUATE.to_owned(), (is_true(value) && !is_cloudfront(host)).to_string());
        }
        if set.properties.contains_key(HEALTH_CHECK) {
            make_weighted(set, self.only_cluster().unwrap_or(ONLY_SET));
        }
    }

    /// Returns the cluster that supplies all targets. Its set then has the identifier that it has beside others.
    fn only_cluster(self) -> Option<&'a str> {
        let (first, others) = self.wanted.targets.split_first()?;
        others.iter().all(|other| other.cluster == first.cluster).then_some(&first.cluster)
    }

    /// False for an alias of the address family that `alias: A` or `alias: AAAA` leaves out.
    fn includes(self, set: &RecordSet) -> bool {
        let Content::Alias(host) = &set.content else { return true };
        match self.get(Routing::ALIAS, Some(host)) {
            Some("A") => set.record_type == RecordType::A,
            Some("AAAA") => set.record_type == RecordType::AAAA,
            _ => true,
        }
    }
}

impl Translator<'_> {
    /// Translates a name with the annotations of the objects in these clusters.
    pub(crate) fn adjusted(
        &self,
        name: &RoutedName,
        by_cluster: &SortedMap<ClusterName, Routing>,
    ) -> Result<Translation, Unpublishable> {
        if name.routed.iter().any(|set| type_family(set.record_type) == RecordType::A) {
            return self.translate(name);
        }
        let wanted = &name.wanted;
        let adjustments = Adjustments { wanted, by_cluster };
        let asks_for_alias = adjustments.get(Routing::ALIAS, None).is_some();
        let aliases = if asks_for_alias || !self.settings.prefer_cname {
            self.alias_sets(wanted, |host| self.adjusted_zone(host, adjustments))
        } else {
            None
        };
        let lacks_alias = asks_for_alias && aliases.is_none() && hosts(wanted).is_some();
        let plain = || {
            let rrsets = wanted.rrsets.iter().filter(|rrset| type_family(rrset.record_type) == RecordType::A);
            rrsets.map(RecordSet::of_rrset).collect::<Vec<_>>()
        };
        let mut sets = aliases.or_else(|| self.addresses(wanted, name.routed.is_empty())).unwrap_or_else(plain);
        sets.retain(|set| adjustments.includes(set));
        for set in &mut sets {
            adjustments.apply(set);
        }
        let mut translation = self.translate_with(name, Some(sets))?;
        if lacks_alias {
            let why = "the annotation alias has no effect, because no usable hosted zone of the target is known; \
                       annotate aws-target-hosted-zone";
            translation.ignored.push(why.to_owned());
        }
        Ok(translation)
    }

    /// Returns the hosted zone for an alias to `host`. A host name outside AWS becomes an alias only on request.
    fn adjusted_zone(&self, host: &OwnerName, adjustments: Adjustments<'_>) -> Option<String> {
        let known = self.alias_zone(host);
        let is_requested = adjustments.get(Routing::ALIAS, Some(host)).is_some() && self.allows_alias(host);
        if known.is_none() && !is_requested {
            return None;
        }
        let written = adjustments.get(TARGET_ZONE, Some(host)).map(|id| id.trim_start_matches("/hostedzone/"));
        written.or(known).or(self.own_zone_of(host)).map(str::to_owned)
    }
}
