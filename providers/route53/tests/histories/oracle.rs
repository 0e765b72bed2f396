//! Judges what clients get, by the manual alone.

use std::collections::BTreeSet;

use support::route53::continent_of;

use super::model::{Cluster, Extra, MISSING_CHECK, Name, Object, Routing, Steering};

/// The country of each client, and the AWS region that it is near.
pub(super) const CLIENTS: [(&str, &str); 5] = [
    ("DE", "eu-central-1"),
    ("TR", "eu-central-1"),
    ("US", "us-west-2"),
    ("JP", "ap-northeast-1"),
    ("BR", "sa-east-1"),
];

/// A load balancer: the index of its cluster, and its generation.
pub(super) type Target = (usize, u8);

/// What one client may get.
#[derive(Debug, Default)]
pub(super) struct Answers {
    pub ipv4: BTreeSet<Target>,
    /// Whether some of its A queries get no address.
    pub may_get_nothing: bool,
    pub ipv6: BTreeSet<Target>,
}

/// What is seen of one name after an event.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// One for each of [`CLIENTS`].
    pub answers: Vec<Answers>,
    /// The targets in the hosted zone, whether or not a client gets them.
    pub published: BTreeSet<Target>,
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
}

/// The state of a name, in the terms of the manual.
struct Situation<'a> {
    name: &'a Name,
    clusters: &'a [Cluster],
}

impl Situation<'_> {
    /// "With any other field, the policy *steers* the name, and the annotations for Route 53 have no effect."
    fn routing(&self, object: &Object) -> Routing {
        if self.follows_annotations() { object.routing } else { Routing::None }
    }

    fn follows_annotations(&self) -> bool {
        self.name.policy.is_none_or(|steering| steering == Steering::None)
    }

    fn is_healthy(&self, cluster: usize, object: &Object) -> bool {
        object.is_ready && (object.passes || !self.name.has_check) && !self.clusters[cluster].is_cordoned
    }

    fn healthy(&self) -> impl Iterator<Item = (usize, &Object)> + Clone {
        self.name.all().filter(|(cluster, object)| self.is_healthy(*cluster, object))
    }

    fn is_dead(&self, (cluster, generation): Target) -> bool {
        self.name.objects[cluster].is_none_or(|one| one.generation != generation || !self.is_healthy(cluster, &one))
    }

    /// Whether an object asks for the clients in a country.
    fn is_meant_for(&self, object: &Object, country: &str) -> bool {
        match self.routing(object) {
            Routing::Country(code) => !object.has_typo() && (code == "*" || code == country),
            Routing::Continent(code) => !object.has_typo() && continent_of(country) == Some(code),
            _ => true,
        }
    }

    /// "A standby has the weight 0 or `SECONDARY`."
    fn is_standby(&self, cluster: usize, object: &Object) -> bool {
        let is_annotated =
            matches!(self.routing(object), Routing::Weight(0) | Routing::Secondary) && !object.has_typo();
        is_annotated || self.name.policy == Some(Steering::Weights) && cluster == 2
    }

    /// The healthy objects that are no standby, and are not drained.
    fn primaries(&self) -> impl Iterator<Item = (usize, &Object)> {
        self.healthy()
            .filter(|(cluster, object)| !self.is_standby(*cluster, object) && !self.clusters[*cluster].is_drained)
    }

    fn kinds_differ(&self) -> bool {
        self.name.all().map(|(_, object)| self.routing(object).kind()).collect::<BTreeSet<_>>().len() > 1
    }

    fn has_mistake(&self) -> bool {
        let is_wrong = |object: &Object| object.has_typo() || object.extra == Extra::MissingCheck;
        self.follows_annotations() && self.name.all().any(|(_, object)| is_wrong(object))
    }

    fn may_be_frozen(&self) -> bool {
        self.has_mistake() || self.kinds_differ()
    }

    /// Whether `status` speaks for the clients in a country: they are in a declared location, or the name has none.
    fn counts(&self, country: &str) -> bool {
        let mut located = self.name.all().filter(|(_, object)| self.routing(object).is_location()).peekable();
        located.peek().is_none() || located.any(|(_, object)| self.is_meant_for(object, country))
    }
}

/// The exceptions, each with the sentence of the manual that allows it.
impl Judge {
    /// annotations.md: "An object that differs gets the warning `routing-differs`. If it has no records yet, it is used only
    /// while none of the others can serve".
    fn waits_for_its_kind(&self, now: &Situation<'_>, (cluster, object): (usize, &Object)) -> bool {
        let is_other_kind = |other: &Object| now.routing(other).kind() != now.routing(object).kind();
        now.healthy().any(|(_, other)| is_other_kind(other)) && !self.published.contains(&(cluster, object.generation))
    }

    /// annotations.md: "A name without records gets none until the mistake is corrected."
    fn is_blocked_by_mistake(&self, now: &Situation<'_>) -> bool {
        now.has_mistake() && self.published.is_empty()
    }

    /// annotations.md: "A frozen name keeps its records, so edits of its annotations have no effect."
    /// A drained primary counts while it is published, because its drain may be blocked.
    fn keeps_frozen_share(&self, now: &Situation<'_>, cluster: usize) -> bool {
        let mut primaries = now.healthy().filter(|(one, object)| !now.is_standby(*one, object));
        let has_published_primary = primaries.any(|(one, object)| self.published.contains(&(one, object.generation)));
        now.may_be_frozen() && has_published_primary && self.active.contains(&cluster)
    }

    /// The same sentence, for the clients that an edit would add. Those of a declared location are no exception.
    fn keeps_frozen_gap(&self, now: &Situation<'_>, object: &Object, country: &str) -> bool {
        now.may_be_frozen() && !now.routing(object).is_location() && self.unanswered.contains(country)
    }

    /// publishing.md: "Route 53 deletes a name 30 seconds after it has lost its last address."
    fn is_deleted(now: &Situation<'_>) -> bool {
        now.name.all().next().is_none()
    }
}

impl Judge {
    /// Returns the property that is broken, if one is.
    pub(super) fn check(&mut self, name: &Name, clusters: &[Cluster], seen: &Seen) -> Result<(), String> {
        let now = Situation { name, clusters };
        // Rule 24 is the only one here that needs knowledge of the account.
        if let Some(refusal) = seen.refusals.iter().find(|refusal| !refusal.contains(MISSING_CHECK)) {
            return Err(format!("ACCEPTED is broken: {refusal}"));
        }
        for ((country, _), answers) in CLIENTS.into_iter().zip(&seen.answers) {
            let is_failed = answers.may_get_nothing || answers.ipv4.union(&answers.ipv6).any(|one| now.is_dead(*one));
            let broken = |property| Err(format!("{property} is broken in {country}: {answers:?}"));
            if is_failed && self.expects_answer(&now, country) {
                return broken("SERVED");
            }
            if self.reaches_standby(&now, answers) {
                return broken("STANDBY");
            }
            if is_failed && now.counts(country) && !seen.has_error && !Self::is_deleted(&now) {
                return broken("TOLD");
            }
        }
        self.remember(seen);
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

    fn remember(&mut self, seen: &Seen) {
        let answering = seen.answers.iter().flat_map(|answers| answers.ipv4.union(&answers.ipv6));
        self.active = answering.map(|(cluster, _)| *cluster).collect();
        let unanswered = CLIENTS.into_iter().zip(&seen.answers).filter(|(_, answers)| answers.may_get_nothing);
        self.unanswered = unanswered.map(|((country, _), _)| country).collect();
        self.published.clone_from(&seen.published);
    }
}
