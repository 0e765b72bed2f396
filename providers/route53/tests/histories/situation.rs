//! The state of a name, in the terms of the manual.

use std::collections::BTreeSet;

use support::route53::continent_of;

use super::model::{Cluster, Extra, Name, Object, Routing, Setup, Shape, Steering, Stop, replacement};

/// A load balancer: the index of its cluster, and its generation.
pub(super) type Target = (usize, u8);

/// An object, after the index of its cluster.
pub(super) type Located<'a> = (usize, &'a Object);

pub(super) struct Situation<'a> {
    pub setup: Setup,
    pub name: &'a Name,
    pub clusters: &'a [Cluster],
    /// False once Route 53 has refused calls for health checks.
    pub can_create_checks: bool,
}

impl Situation<'_> {
    /// "With any other field, the policy *steers* the name, and the annotations for Route 53 have no effect."
    pub(super) fn routing(&self, object: &Object) -> Routing {
        if self.follows_annotations() { object.routing } else { Routing::None }
    }

    pub(super) fn follows_annotations(&self) -> bool {
        self.name.policy.is_none_or(|steering| steering == Steering::None)
    }

    /// Whether an object serves the clients that get it.
    fn works(&self, cluster: usize, object: &Object) -> bool {
        let is_ready = object.is_ready || object.extra == Extra::MayIdle;
        let is_dead = self.clusters[cluster].stop_of(self.name, object) == Some(Stop::Dead);
        is_ready && !is_dead && (object.passes || !self.name.has_check) && !self.clusters[cluster].is_cordoned
    }

    /// Whether mcdns knows that an object works.
    pub(super) fn is_healthy(&self, cluster: usize, object: &Object) -> bool {
        let is_reached =
            !self.clusters[cluster].is_unreachable && self.clusters[cluster].stop_of(self.name, object).is_none();
        self.works(cluster, object) && (self.name.has_check || is_reached) && !object.may_be_held_down()
    }

    pub(super) fn healthy(&self) -> impl Iterator<Item = (usize, &Object)> + Clone {
        self.name.all().filter(|(cluster, object)| self.is_healthy(*cluster, object))
    }

    pub(super) fn is_dead(&self, (cluster, generation): Target) -> bool {
        self.name.objects[cluster].is_none_or(|one| one.generation != generation || !self.works(cluster, &one))
    }

    /// Whether an object asks for the clients in a country.
    pub(super) fn is_meant_for(&self, object: &Object, country: &str) -> bool {
        match self.routing(object) {
            Routing::Country(code) => !object.has_typo() && (code == "*" || code == country),
            Routing::Continent(code) => !object.has_typo() && continent_of(country) == Some(code),
            _ => true,
        }
    }

    /// "A standby has the weight 0 or `SECONDARY`."
    /// replace-cluster.md: the new cluster "takes over tiers and weights".
    pub(super) fn is_standby(&self, cluster: usize, object: &Object) -> bool {
        let mut predecessor = self.replacement().into_iter().filter(|(_, new, _)| new.0 == cluster);
        self.is_written_standby(cluster, object)
            && predecessor.all(|((old, object), ..)| self.is_written_standby(old, object))
    }

    /// Whether the object of a cluster is annotated as a standby, but replaces a primary.
    pub(super) fn is_promoted(&self, cluster: usize) -> bool {
        self.name.objects[cluster]
            .is_some_and(|one| self.is_written_standby(cluster, &one) && !self.is_standby(cluster, &one))
    }

    /// Returns the objects of a replacement with their clusters, the old one first, and the percentage that has moved.
    pub(super) fn replacement(&self) -> Option<(Located<'_>, Located<'_>, u8)> {
        let (old, new, percent) = replacement(self.clusters)?;
        Some(((old, self.name.objects[old].as_ref()?), (new, self.name.objects[new].as_ref()?), percent))
    }

    /// drain.md: "A drain never removes the last IPv4 or IPv6 address".
    pub(super) fn may_block_replacement(&self) -> bool {
        self.replacement().is_some_and(|(old, new, _)| old.1.shape.has_ipv6() && !new.1.shape.has_ipv6())
    }

    /// Whether a drain or a replacement may keep a healthy object from some of its clients.
    fn is_held_back(&self, cluster: usize) -> bool {
        let is_replaced = |(old, new, percent): (Located<'_>, Located<'_>, u8)| {
            old.0 == cluster && percent > 0 || new.0 == cluster && (percent < 100 || self.may_block_replacement())
        };
        self.clusters[cluster].is_drained || self.replacement().is_some_and(is_replaced)
    }

    /// drain.md: "A name with client rules, or with an annotation for Route 53 other than a valid `aws-weight`" moves only
    /// at the last step, and so does one "whose target is a host name that a person wrote, unless it has `aws-weight`",
    /// or "with `aws-weight` of whose objects only some have IPv6".
    pub(super) fn follows_steps(&self) -> bool {
        if !self.follows_annotations() {
            return self.name.policy != Some(Steering::ClientRule);
        }
        let is_plain = |object: &Object| {
            object.routing == Routing::None
                && !object.shape.is_written_target()
                && matches!(object.extra, Extra::None | Extra::Typo | Extra::MayIdle)
        };
        let families: BTreeSet<_> = self.name.all().map(|(_, object)| object.shape.has_ipv6()).collect();
        self.name.all().all(|(_, object)| is_plain(object))
            || self.name.all().all(|(_, object)| matches!(object.routing, Routing::Weight(_))) && families.len() == 1
    }

    fn is_written_standby(&self, cluster: usize, object: &Object) -> bool {
        let is_annotated =
            matches!(self.routing(object), Routing::Weight(0) | Routing::Secondary) && !object.has_typo();
        is_annotated || self.name.policy == Some(Steering::Weights) && cluster == 2
    }

    /// The healthy objects that are no standby, and are not drained.
    pub(super) fn primaries(&self) -> impl Iterator<Item = (usize, &Object)> {
        self.healthy().filter(|(cluster, object)| !self.is_standby(*cluster, object) && !self.is_held_back(*cluster))
    }

    pub(super) fn kinds_differ(&self) -> bool {
        self.name.all().map(|(_, object)| self.routing(object).kind()).collect::<BTreeSet<_>>().len() > 1
    }

    pub(super) fn has_mistake(&self) -> bool {
        let is_wrong = |object: &Object| object.has_typo() || object.extra == Extra::MissingCheck;
        self.follows_annotations() && self.name.all().any(|(_, object)| is_wrong(object))
    }

    pub(super) fn may_be_frozen(&self) -> bool {
        self.has_mistake() || self.kinds_differ()
    }

    /// Whether `status` speaks for the clients in a country: they are in a declared location, or the name has none.
    pub(super) fn counts(&self, country: &str) -> bool {
        let mut located = self.name.all().filter(|(_, object)| self.routing(object).is_location()).peekable();
        located.peek().is_none() || located.any(|(_, object)| self.is_meant_for(object, country))
    }
}

/// What Route 53 can do by itself.
impl Situation<'_> {
    /// Whether the annotations or the policy let Route 53 check an object's load balancer.
    pub(super) fn is_checked(&self, object: &Object) -> bool {
        let has_own_check = self.routing(object) != Routing::None && object.extra == Extra::Check;
        has_own_check || self.has_target_health(object) || self.has_managed_checks()
    }

    /// Whether an object becomes an alias that evaluates its target's health.
    pub(super) fn has_target_health(&self, object: &Object) -> bool {
        let is_turned_off =
            object.extra == Extra::MayIdle || self.follows_annotations() && object.extra == Extra::CapitalFalse;
        self.setup.evaluates_target_health && !is_turned_off && self.is_alias(object)
    }

    /// route53.md: mcdns "resolves other host names, and those mixed with addresses". Routed sets are CNAMEs or none is,
    /// and a multivalue set has addresses.
    fn is_alias(&self, object: &Object) -> bool {
        let mut shapes = self.name.all().map(|(_, other)| other.shape);
        match self.routing(object) {
            Routing::None => shapes.all(Shape::is_aws_load_balancer),
            Routing::Multivalue => false,
            _ => object.shape.is_aws_load_balancer() && !shapes.any(Shape::is_written_target),
        }
    }

    /// route53.md: a name has none if "it follows annotations for Route 53, or is a CNAME to a written target", "until
    /// AWS has created the checks", or with "a last tier that lacks the IPv6 of an earlier one".
    fn has_managed_checks(&self) -> bool {
        let is_annotated = |object: &Object| {
            let has_property = !matches!(object.extra, Extra::None | Extra::Typo | Extra::MayIdle);
            self.follows_annotations() && (object.routing != Routing::None || has_property)
        };
        self.setup.has_managed_checks
            && self.can_create_checks
            && self.name.has_check
            && !self.name.all().any(|(_, object)| is_annotated(object) || object.shape.is_written_target())
            && !self.has_standby_without_ipv6()
    }

    fn has_standby_without_ipv6(&self) -> bool {
        let mut standbys = self.name.all().filter(|(cluster, object)| self.ranks_last(*cluster, object));
        self.name.all().any(|(_, object)| object.shape.has_ipv6())
            && standbys.any(|(_, object)| !object.shape.has_ipv6())
    }

    /// Whether an object is a standby, or in the second tier.
    fn ranks_last(&self, cluster: usize, object: &Object) -> bool {
        let replaces_first = self.replacement().is_some_and(|(old, new, _)| old.0 == 0 && new.0 == cluster);
        self.is_standby(cluster, object) || self.name.policy == Some(Steering::Tiers) && cluster > 0 && !replaces_first
    }

    /// Returns the standbys of the object in a cluster of which Route 53 must have one: "one keeps its sets if Route 53
    /// checks them, or if mcdns merely cannot reach it. A cordon or a drain still removes them".
    pub(super) fn standbys_of(&self, primary: usize) -> Vec<(usize, &Object)> {
        // Route 53 allows one `SECONDARY`, even if that replaces the primary.
        let has_no_standby =
            |object: Object| self.ranks_last(primary, &object) || self.routing(&object) == Routing::Secondary;
        if self.name.objects[primary].is_none_or(has_no_standby) || !self.has_failover_sets() {
            return Vec::new();
        }
        let is_kept = |(cluster, object): &(usize, &Object)| {
            // Without a successor, the drain of a replacement spares only a healthy object.
            let is_replaced = self.clusters[*cluster].replacement.is_some_and(|(_, percent)| percent > 0);
            let is_taken_out = self.clusters[*cluster].is_cordoned
                || self.is_held_back(*cluster)
                || is_replaced && !self.is_healthy(*cluster, object);
            let is_up = self.works(*cluster, object) && !object.may_be_held_down();
            !is_taken_out && self.ranks_last(*cluster, object) && (is_up || self.is_checked(object))
        };
        self.name.all().filter(is_kept).collect()
    }

    /// route53.md: a policy has failover sets with managed checks, or if all its earlier tiers report their health.
    fn has_failover_sets(&self) -> bool {
        let mut first = self.name.all().filter(|(cluster, object)| !self.ranks_last(*cluster, object));
        self.follows_annotations()
            || self.has_managed_checks()
            || first.all(|(_, object)| self.has_target_health(object)) && !self.has_standby_without_ipv6()
    }
}
