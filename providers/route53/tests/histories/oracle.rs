//! Judges what clients get, by the manual alone.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    model::{MISSING_CHECK, Object, Routing, Shape, Steering},
    situation::{Situation, Target},
};

/// The country of each client, and the AWS region that it is near.
pub(super) const CLIENTS: [(&str, &str); 5] = [
    ("DE", "eu-central-1"),
    ("TR", "eu-central-1"),
    ("US", "us-west-2"),
    ("JP", "ap-northeast-1"),
    ("BR", "sa-east-1"),
];

/// What one client may get.
#[derive(Debug, Default)]
pub(super) struct Answers {
    pub ipv4: BTreeSet<Target>,
    /// The percentage of its A queries whose answer has each cluster.
    pub shares: [f64; 3],
    /// Whether some of its A queries get no address.
    pub may_get_nothing: bool,
    pub ipv6: BTreeSet<Target>,
    /// What happens if one of the targets in `ipv4` fails.
    pub unattended: BTreeMap<Target, Unattended>,
}

/// What a client gets if mcdns stops, one load balancer fails, and all others work.
#[derive(Debug, Default)]
pub(super) struct Unattended {
    pub ipv4: BTreeSet<Target>,
    /// Whether another published set includes the client.
    pub has_other_set: bool,
}

/// What is seen of one name after an event.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// One for each of [`CLIENTS`].
    pub answers: Vec<Answers>,
    /// The targets in the hosted zone, whether or not a client gets them.
    pub published: BTreeSet<Target>,
    /// Whether every published set has the weight 0 or the role `SECONDARY`.
    pub has_only_standbys: bool,
    /// The errors with which Route 53 has refused changes of the name.
    pub refusals: Vec<String>,
    /// Whether `status` has an error about the name.
    pub has_error: bool,
}

/// Judges one name after each event.
#[derive(Debug, Clone, Default)]
pub(super) struct Judge {
    /// The targets that were published after the previous event.
    published: BTreeSet<Target>,
    /// The clusters that got traffic then.
    active: BTreeSet<usize>,
    /// The countries whose clients got nothing then.
    unanswered: BTreeSet<&'static str>,
    /// The clusters that the clients in each country got then.
    placed: BTreeSet<(&'static str, usize)>,
    /// The targets that have been published with target health since before the name may have been frozen.
    evaluated: BTreeSet<Target>,
    /// The number of objects then, if all were healthy and their annotations were in force.
    steady_objects: Option<usize>,
}

/// The exceptions, each with the sentence of the manual that allows it.
impl Judge {
    /// annotations.md: "An object that differs gets the warning `routing-differs`. If it has no records yet, it is used only
    /// while none of the others can serve".
    fn waits_for_its_kind(&self, now: &Situation<'_>, (cluster, object): (usize, &Object)) -> bool {
        let is_other_kind = |other: &Object| now.routing(other).kind() != now.routing(object).kind();
        now.healthy().any(|(_, other)| is_other_kind(other)) && !self.published.contains(&(cluster, object.generation))
    }

    /// annotations.md: if an object "joins as a second `PRIMARY`", there is "No change, until you drain" the first "or it
    /// fails". The first may still have the weight 0, because the name is frozen.
    fn is_second_primary(now: &Situation<'_>, seen: &Seen, object: &Object) -> bool {
        let mut published =
            now.primaries().filter(|(cluster, one)| seen.published.contains(&(*cluster, one.generation)));
        now.routing(object) == Routing::Primary && published.any(|(_, one)| now.routing(one) == Routing::Primary)
    }

    /// annotations.md: "A name without records gets none until the mistake is corrected."
    fn is_blocked_by_mistake(&self, now: &Situation<'_>) -> bool {
        now.has_mistake() && self.published.is_empty()
    }

    /// annotations.md: "A frozen name keeps its records, so edits of its annotations have no effect."
    /// A primary counts while it is published: its drain may be blocked, and its set follows a new load balancer.
    fn keeps_frozen_share(&self, now: &Situation<'_>, cluster: usize) -> bool {
        let mut primaries = now.healthy().filter(|(one, object)| !now.is_standby(*one, object));
        let has_published_primary = primaries.any(|(one, _)| self.published.iter().any(|(other, _)| *other == one));
        now.may_be_frozen() && has_published_primary && self.active.contains(&cluster)
    }

    /// The same sentence, for the clients that an edit would add. Those of a declared location are no exception.
    fn keeps_frozen_gap(&self, now: &Situation<'_>, object: &Object, country: &str) -> bool {
        now.may_be_frozen() && !now.routing(object).is_location() && self.unanswered.contains(country)
    }

    /// The same sentence, for an edit of a location.
    fn keeps_frozen_place(&self, now: &Situation<'_>, country: &'static str, cluster: usize) -> bool {
        now.may_be_frozen() && self.placed.contains(&(country, cluster))
    }

    /// The same sentence, and fallback sets "have no `aws-health-check-id`". So only the target health that an object
    /// had before is certain.
    fn keeps_frozen_check(&self, now: &Situation<'_>, (cluster, object): (usize, &Object)) -> bool {
        // A set whose IPv6 is withheld falls back to its IPv4 addresses.
        let may_be_resolved = object.shape.has_ipv6() && now.healthy().any(|(_, other)| !other.shape.has_ipv6());
        now.has_target_health(object) && !may_be_resolved && self.evaluated.contains(&(cluster, object.generation))
    }

    /// replace-cluster.md: the new cluster "takes its place". That includes the clients of another kind of routing.
    fn replaces_other_kind(now: &Situation<'_>, cluster: usize) -> bool {
        now.replacement()
            .is_some_and(|(old, new, _)| new.0 == cluster && now.routing(old.1).kind() != now.routing(new.1).kind())
    }

    /// replace-cluster.md: if Route 53 takes a third cluster out, it "divides that share by the weights that remain".
    /// That keeps the step if the old and the new cluster have the same weight.
    fn shares_failed_set(now: &Situation<'_>, seen: &Seen) -> bool {
        let Some((old, new, _)) = now.replacement() else { return false };
        let weights_differ = now.routing(old.1) != now.routing(new.1) || now.name.policy == Some(Steering::Weights);
        weights_differ && seen.published.iter().any(|target| now.is_dead(*target))
    }

    /// publishing.md: "Route 53 deletes a name 30 seconds after it has lost its last address."
    fn is_deleted(now: &Situation<'_>) -> bool {
        now.name.all().next().is_none()
    }

    /// The same delay applies to a location that no other includes. Until then, the other sets keep their types, and
    /// a client whose own location has no IPv6 gets this one's.
    fn is_deleted_location(now: &Situation<'_>, (cluster, _): Target) -> bool {
        // Of two objects with the same location, one loses its set.
        let is_duplicate = |object: Object| now.name.all().filter(|(_, one)| one.routing == object.routing).count() > 1;
        now.name.objects[cluster].is_none_or(is_duplicate)
            && now.healthy().all(|(_, object)| now.routing(object).is_location())
    }
}

impl Judge {
    /// Returns the property that is broken, if one is.
    pub(super) fn check(&mut self, now: &Situation<'_>, seen: &Seen) -> Result<(), String> {
        // Only Route 53 knows the account's health checks, and what another writer has just added.
        let is_unforeseeable =
            |refusal: &str| refusal.contains(MISSING_CHECK) || now.name.has_foreign_record && refusal.contains("CNAME");
        if let Some(refusal) = seen.refusals.iter().find(|refusal| !is_unforeseeable(refusal)) {
            return Err(format!("ACCEPTED is broken: {refusal}"));
        }
        for ((country, _), answers) in CLIENTS.into_iter().zip(&seen.answers) {
            let ipv6 = answers.ipv6.iter().filter(|target| !Self::is_deleted_location(now, **target));
            let is_failed = answers.may_get_nothing || answers.ipv4.iter().chain(ipv6).any(|one| now.is_dead(*one));
            let broken = |property| Err(format!("{property} is broken in {country}: {answers:?}"));
            if is_failed && self.expects_answer(now, country)
                || answers.may_get_nothing && self.awaits_deletion(now, country)
            {
                return broken("SERVED");
            }
            if self.reaches_standby(now, answers) || self.stays_on_standbys(now, seen) {
                return broken("STANDBY");
            }
            if is_failed && now.counts(country) && !seen.has_error && !Self::is_deleted(now) {
                return broken("TOLD");
            }
            let is_delayed = seen.published.iter().any(|target| Self::is_deleted_location(now, *target));
            if !is_delayed && answers.unattended.iter().any(|(failed, after)| self.needs_mcdns(now, *failed, after)) {
                return broken("UNATTENDED");
            }
            if self.is_misplaced(now, country, answers) {
                return broken("PLACED");
            }
            if Self::is_off_its_step(now, country, answers) && !Self::shares_failed_set(now, seen) {
                return broken("REPLACED");
            }
        }
        self.remember(now, seen);
        Ok(())
    }

    fn expects_answer(&self, now: &Situation<'_>, country: &str) -> bool {
        let mut meant = now.healthy().filter(|(_, object)| now.is_meant_for(object, country));
        !self.is_blocked_by_mistake(now)
            && meant.any(|one| !self.waits_for_its_kind(now, one) && !self.keeps_frozen_gap(now, one.1, country))
    }

    fn reaches_standby(&self, now: &Situation<'_>, answers: &Answers) -> bool {
        let is_standby = |cluster: usize| now.name.objects[cluster].is_some_and(|one| now.is_standby(cluster, &one));
        let mut standbys = answers.ipv4.union(&answers.ipv6).filter(|(cluster, _)| is_standby(*cluster));
        now.primaries().next().is_some() && standbys.any(|(cluster, _)| !self.keeps_frozen_share(now, *cluster))
    }

    /// Whether a primary has returned, and only standbys are published.
    fn stays_on_standbys(&self, now: &Situation<'_>, seen: &Seen) -> bool {
        let primaries = now.primaries().filter(|one| !one.1.has_typo() && !self.waits_for_its_kind(now, *one));
        let primaries = primaries.filter(|(_, object)| !Self::is_second_primary(now, seen, object));
        let mut primaries = primaries.map(|(cluster, object)| (cluster, object.generation));
        !seen.published.is_empty()
            && seen.has_only_standbys
            && !seen.published.iter().any(|(cluster, _)| now.is_promoted(*cluster))
            && primaries.any(|target| !seen.published.contains(&target))
    }

    /// Whether an object has just been deleted, and the clients in a country had an answer until then.
    fn awaits_deletion(&self, now: &Situation<'_>, country: &str) -> bool {
        self.steady_objects > Some(now.name.all().count()) && !self.unanswered.contains(country)
    }

    /// Whether a client stays on a failed load balancer that Route 53 could have taken it from.
    fn needs_mcdns(&self, now: &Situation<'_>, failed: Target, after: &Unattended) -> bool {
        let (cluster, _) = failed;
        let Some(object) = now.name.objects[cluster] else { return false };
        if now.is_dead(failed) {
            return false;
        }
        let standbys = now.standbys_of(cluster);
        let (is_checked, has_standby) = if now.may_be_frozen() {
            let has_standby =
                !now.kinds_differ() && standbys.iter().any(|standby| self.keeps_frozen_check(now, *standby));
            (self.keeps_frozen_check(now, (cluster, &object)), has_standby)
        } else {
            (now.is_checked(&object), !standbys.is_empty())
        };
        let has_moved = !after.ipv4.is_empty() && !after.ipv4.contains(&failed);
        is_checked && (after.has_other_set || has_standby) && !has_moved
    }

    /// Whether a client gets an object whose location excludes it, while one that includes it is healthy.
    fn is_misplaced(&self, now: &Situation<'_>, country: &'static str, answers: &Answers) -> bool {
        let excludes = |(cluster, _): &Target| {
            let object = now.name.objects[*cluster].filter(|object| !object.has_typo());
            object.is_some_and(|object| !now.is_meant_for(&object, country))
                && !self.keeps_frozen_place(now, country, *cluster)
                && !Self::replaces_other_kind(now, *cluster)
        };
        let mut including = now.primaries().filter(|(_, object)| now.is_meant_for(object, country));
        let ipv6 = answers.ipv6.iter().filter(|target| !Self::is_deleted_location(now, **target));
        answers.ipv4.iter().chain(ipv6).any(excludes) && including.any(|object| !self.waits_for_its_kind(now, object))
    }

    /// Whether the new cluster of a replacement has more of the old one's clients than have moved, or the old one has more
    /// than have stayed.
    fn is_off_its_step(now: &Situation<'_>, country: &str, answers: &Answers) -> bool {
        /// Weights are whole numbers.
        const ROUNDING: f64 = 1.0;
        let Some((old, new, percent)) = now.replacement() else { return false };
        let are_healthy = [old, new].iter().all(|(cluster, object)| now.is_healthy(*cluster, object));
        if !are_healthy || now.may_be_frozen() || !now.is_meant_for(old.1, country) {
            return false;
        }
        // replace-cluster.md: the new cluster "never enters a rule that does not select it". Its own rule is its own.
        let has_own_rule = now.name.policy == Some(Steering::ClientRule) && country == "DE";
        let has_own_place = now.routing(new.1).is_location() && now.routing(new.1) != now.routing(old.1);
        let is_ahead = answers.shares[new.0] > f64::from(percent) + ROUNDING && !has_own_rule && !has_own_place;
        let is_behind = answers.shares[old.0] > f64::from(100 - percent) + ROUNDING;
        is_ahead || is_behind && now.follows_steps() && !now.may_block_replacement()
    }

    fn remember(&mut self, now: &Situation<'_>, seen: &Seen) {
        let evaluated = now.name.all().filter(|(cluster, object)| {
            if now.may_be_frozen() {
                self.keeps_frozen_check(now, (*cluster, object))
            } else {
                now.has_target_health(object)
            }
        });
        let evaluated = evaluated.map(|(cluster, object)| (cluster, object.generation));
        self.evaluated = evaluated.filter(|target| seen.published.contains(target)).collect();
        let count = now.name.all().count();
        let is_steady = now.primaries().count() == count && seen.published.len() == count && !now.may_be_frozen();
        // publishing.md: "at once if another set gets a new target". A written target does when the last address leaves.
        let has_shape = |test: fn(Shape) -> bool| now.name.all().any(|(_, object)| test(object.shape));
        let is_resolved = has_shape(Shape::is_written_target) && has_shape(Shape::is_address);
        // An object that has moved to the location of another has already given its own up.
        let has_duplicate = seen.published.iter().any(|target| Self::is_deleted_location(now, *target));
        self.steady_objects = (is_steady && !is_resolved && !has_duplicate).then_some(count);
        self.placed.clear();
        for ((country, _), answers) in CLIENTS.into_iter().zip(&seen.answers) {
            self.placed.extend(answers.ipv4.union(&answers.ipv6).map(|(cluster, _)| (country, *cluster)));
        }
        let answering = seen.answers.iter().flat_map(|answers| answers.ipv4.union(&answers.ipv6));
        self.active = answering.map(|(cluster, _)| *cluster).collect();
        let unanswered = CLIENTS.into_iter().zip(&seen.answers).filter(|(_, answers)| answers.may_get_nothing);
        self.unanswered = unanswered.map(|((country, _), _)| country).collect();
        self.published.clone_from(&seen.published);
    }
}
