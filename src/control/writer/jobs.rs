//! Reconciles one object at a time: compare, wait for the rate limiter, check the lease, apply, and note the result.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use mcdns_api::{Condition, Standing, StandingKey, StandingKind, standing};
use mcdns_model::{ClusterName, NamespacedName, RecordId, check::causes, health::Verdict};
use serde_json::Value;
use tokio::{sync::watch, time::Instant};

use super::{
    PublishedZone, WriterOptions,
    ledger::{Effect, Ledger, Need},
    rate_limiter::{Pace, RateLimiter},
    report::Times,
    undeclared::Undeclared,
};
use crate::{
    Leadership, Notice, Recorder, Regarding,
    desired::DesiredState,
    host::{
        ApiError, CLUSTERS, DOMAINS, ENDPOINTS, EXTERNAL_DNS_ENDPOINTS, Host, INGRESS_RECORDS, Place, Resource,
        SERVICE_RECORDS,
    },
    traffic::TrafficObject,
};

/// Shortest time between two writes of an object: ten writes per second.
pub(super) const REST: Duration = Duration::from_millis(100);
/// Number of immediate attempts for a write that conflicts with a newer version, each after reading the object again, or
/// that has undeclared fields, each without those that were refused.
pub(super) const ATTEMPTS: u32 = 3;
/// A kind that cannot be written for lack of a CRD or a permission is retried after this time, with one object; only in
/// one namespace if the permission is missing there.
const KIND_PAUSE: Duration = Duration::from_secs(30);
/// If the permission is missing in many namespaces, each waits longer, so that only one is retried in this time.
const NAMESPACE_SHARE: Duration = Duration::from_millis(500);

/// What all jobs share.
pub(super) struct Shared {
    pub(super) host: Host,
    pub(super) options: WriterOptions,
    pub(super) desired: Arc<dyn DesiredState>,
    pub(super) leadership: watch::Receiver<Leadership>,
    pub(super) recorder: Recorder,
    pub(super) rate_limiter: RateLimiter,
    pub(super) state: Mutex<State>,
}

/// State shared by the jobs and the loop.
#[derive(Default)]
pub(super) struct State {
    pub(super) ledger: Ledger,
    pub(super) clusters: HashMap<ClusterName, Cluster>,
    pub(super) zones: HashMap<NamespacedName, PublishedZone>,
    /// Conditions of members beside their health, without times.
    pub(super) members: HashMap<ClusterName, Vec<Condition>>,
    /// Records whose loss was held since this process began.
    pub(super) held_records: HashSet<RecordId>,
    /// The DNSEndpoints of discovered workloads that were wanted since this process began, until they are deleted.
    pub(super) discovered: HashSet<String>,
    /// DNSEndpoints that a list has added to the ledger, until the loop queues them.
    pub(super) listed: Vec<StandingKey>,
    pub(super) undeclared: Undeclared,
    /// Conditions of Domains, without times.
    pub(super) domains: HashMap<NamespacedName, Vec<Condition>>,
    /// Domains have no status in this host; when to try again.
    pub(super) no_domain_status: Option<Instant>,
    /// Digests of the statuses of TrafficPolicies and Drains, as last read or written in this term.
    pub(super) traffic: HashMap<TrafficObject, u64>,
    /// Kinds (by label) that cannot be written in a namespace, or in any if that is empty, with the time of the next
    /// attempt.
    closed: HashMap<(&'static str, String), Instant>,
    pub(super) writes: BTreeMap<(&'static str, &'static str), u64>,
    /// How long the written objects took.
    pub(super) times: Times,
    pub(super) problems: BTreeMap<&'static str, String>,
}

/// The status to write for a member.
pub(super) struct Cluster {
    pub(super) verdict: Verdict,
    pub(super) written: Option<Instant>,
    /// A webhook refuses conditions that KubeFed does not have, and the whole status with them (KubeFed's own does); when
    /// to try again.
    pub(super) health_alone: Option<Instant>,
}

/// How a job ended.
#[derive(Debug)]
pub(super) enum End {
    /// Everything is as wanted; do not look at it again for this time.
    Done(Duration),
    /// Look at it again after this time; nothing failed.
    Later(Duration),
    /// It failed and is retried after a pause.
    Failed(ApiError),
}

impl End {
    /// The worse of two results.
    pub(super) fn worse(self, other: Self) -> Self {
        match (self, other) {
            (Self::Failed(one), Self::Failed(other)) => {
                Self::Failed(if other.is_of_the_server() { other } else { one })
            }
            (failed @ Self::Failed(_), _) | (_, failed @ Self::Failed(_)) => failed,
            (Self::Later(one), Self::Later(other)) => Self::Later(one.min(other)),
            (later @ Self::Later(_), _) | (_, later @ Self::Later(_)) => later,
            (Self::Done(one), Self::Done(other)) => Self::Done(one.max(other)),
        }
    }
}

/// An object to apply.
pub(super) struct Subject<'a> {
    pub(super) key: StandingKey,
    /// Returns the wanted object without times; none if it is no longer wanted.
    pub(super) wanted: &'a (dyn Fn(Option<&Standing>) -> Option<Value> + Sync),
    /// Adds what does not count as a change: times, and the expected version.
    pub(super) stamp: &'a (dyn Fn(&mut Value, Option<&Standing>) + Sync),
    /// Write even if nothing else has changed.
    pub(super) even_if_equal: bool,
}

/// An object that has to be written.
struct Draft {
    /// The existing object.
    before: Option<Standing>,
    /// The wanted one, without times.
    object: Value,
    /// Its digest.
    wanted: u64,
}

/// The result of applying an object.
pub(super) struct Applied {
    pub(super) end: End,
    /// The effect of the write and the object before it; none if nothing was written.
    pub(super) written: Option<(Effect, Option<Standing>)>,
}

impl Applied {
    fn without(end: End) -> Self {
        Self { end, written: None }
    }
}

impl Shared {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the rate limiter and checks the lease. Returns the time limit of the request.
    pub(super) async fn permit(&self) -> Result<Duration, ApiError> {
        self.rate_limiter.turn(Pace::Even).await;
        self.limit()
    }

    /// False if DNSEndpoints are turned off. Those that mcdns wrote before are still updated.
    pub(super) fn creates_endpoints(&self) -> bool {
        !self.options.endpoint_groups.is_empty()
    }

    /// Whether [`Shared::reconcile`] has anything to do.
    pub(super) fn differs(&self, subject: &Subject<'_>) -> bool {
        !matches!(self.draft(subject), Err(Need::None))
    }

    /// Checks the lease. Returns the time limit of a request.
    pub(super) fn limit(&self) -> Result<Duration, ApiError> {
        let left = self.leadership.borrow().may_write().ok_or(ApiError::NotHolder)?;
        Ok(left.min(self.options.request_limit))
    }

    /// Makes the existing object match the wanted one.
    pub(super) async fn reconcile(&self, subject: &Subject<'_>) -> Applied {
        let key = &subject.key;
        if let Some(left) = self.state().closed_for(label(key.kind), &key.namespace, Instant::now()) {
            return Applied::without(End::Later(left));
        }
        match self.try_reconcile(subject).await {
            Ok(applied) => applied,
            Err(error) => {
                let closed = self.failed(key, &error);
                Applied::without(closed.map_or(End::Failed(error), End::Later))
            }
        }
    }

    async fn try_reconcile(&self, subject: &Subject<'_>) -> Result<Applied, ApiError> {
        let key = &subject.key;
        let mut refused = None;
        for _ in 0..ATTEMPTS {
            let draft = match self.draft(subject) {
                Err(Need::Read) => {
                    self.read(key).await?;
                    continue;
                }
                Err(Need::Wait(left)) => return Ok(Applied::without(End::Later(left))),
                Err(_) => return Ok(Applied::without(End::Done(Duration::ZERO))),
                Ok(draft) => draft,
            };
            let pace = if key.kind.is_endpoint() && draft.before.is_some() { Pace::Burst } else { Pace::Even };
            // It may have changed while we waited.
            let draft = if self.rate_limiter.turn(pace).await { self.draft(subject) } else { Ok(draft) };
            let limit = self.limit()?;
            let Ok(Draft { before, mut object, wanted }) = draft else { continue };
            (subject.stamp)(&mut object, before.as_ref());
            self.state().ledger.ask(key);
            match self.host.apply(place(key), &object, limit).await {
                Ok(answer) => {
                    let effect = self.wrote(key, wanted, before.as_ref(), &answer)?;
                    // It may have changed again before the answer arrived.
                    let need = self.state().ledger.need(key, wanted, Instant::now());
                    let end = if need == Need::Write { End::Later(REST) } else { End::Done(REST) };
                    return Ok(Applied { end, written: Some((effect, before)) });
                }
                Err(ApiError::Undeclared { fields }) => {
                    self.leave_out(key, &object, &fields);
                    refused = Some(ApiError::Undeclared { fields });
                }
                Err(error @ ApiError::Conflict { .. }) => {
                    self.count(key.kind, error.label());
                    self.read(key).await?;
                    refused = Some(error);
                }
                // The record or cluster itself is gone; its watch will report that too, which leads to a clean-up.
                Err(ApiError::NotFound) => {
                    self.state().ledger.forget(key);
                    return Ok(Applied::without(End::Done(Duration::ZERO)));
                }
                Err(error) => return Err(error),
            }
        }
        match refused {
            Some(error) => Err(error),
            None => Ok(Applied::without(End::Done(Duration::ZERO))),
        }
    }

    /// The object to write; if none has to be written now, what to do instead.
    fn draft(&self, subject: &Subject<'_>) -> Result<Draft, Need> {
        let key = &subject.key;
        let mut state = self.state();
        state.ledger.catch_up(key, Instant::now());
        if state.ledger.resume(key, Instant::now()) {
            tracing::info!(
                kind = label(key.kind),
                namespace = key.namespace,
                name = key.name,
                "writes resumed after the pause"
            );
        }
        let before = state.ledger.standing(key).cloned();
        drop(state);
        // The engine has a lock of its own, which must not be taken while ours is held.
        let mut object = (subject.wanted)(before.as_ref()).ok_or(Need::None)?;
        self.state().undeclared.leave_out(key.kind, &mut object, Instant::now());
        let wanted = standing::digest(&standing::part(key.kind, &object));
        match self.state().ledger.need(key, wanted, Instant::now()) {
            Need::None if subject.even_if_equal => {}
            Need::Write => {}
            need => return Err(need),
        }
        Ok(Draft { before, object, wanted })
    }

    fn wrote(
        &self,
        key: &StandingKey,
        wanted: u64,
        before: Option<&Standing>,
        answer: &Value,
    ) -> Result<Effect, ApiError> {
        let result = Standing::of(key.kind, answer);
        if result.resource_version.is_empty() {
            return Err(ApiError::Garbage { message: "an object without resourceVersion".to_owned() });
        }
        let mut state = self.state();
        let effect = state.ledger.wrote(key, wanted, before, result, Instant::now());
        state.open(label(key.kind), &key.namespace);
        drop(state);
        self.count(
            key.kind,
            match effect {
                Effect::None => "unchanged",
                Effect::Changed => "written",
                Effect::Healed | Effect::Stopped => "healed",
            },
        );
        Ok(effect)
    }

    /// Leaves undeclared fields out of the objects of a kind from now on.
    fn leave_out(&self, key: &StandingKey, object: &Value, fields: &[String]) {
        let (kind, now) = (key.kind, Instant::now());
        let mut state = self.state();
        let is_new = |field: &&String| state.undeclared.add(key, object, field, now + self.options.recheck);
        let news: Vec<&str> = fields.iter().filter(is_new).map(String::as_str).collect();
        drop(state);
        if !news.is_empty() {
            let (fields, Resource { group, plural, .. }) = (news.join(" and "), resource(kind));
            tracing::warn!(kind = label(kind), fields, "not written, because the CRD does not declare it");
            self.recorder.tell(Notice {
                regarding: self.lease(),
                reason: "FieldUndeclared".to_owned(),
                about: format!("{plural} {fields}").into(),
                note: format!(
                    "{fields} is not written, because the CRD {plural}.{group} does not declare it; install the CRDs of mcdns: \
                     kubectl apply --server-side --force-conflicts --field-manager=mcdns-install --filename deploy/crds. \
                     Answers are not affected"
                ),
                is_warning: true,
            });
        }
    }

    /// Reads the existing object into the ledger.
    pub(super) async fn read(&self, key: &StandingKey) -> Result<(), ApiError> {
        let limit = self.permit().await?;
        self.state().ledger.ask(key);
        let standing = match self.host.read(place(key), limit).await {
            Ok(object) => Some(Standing::of(key.kind, &object)),
            Err(ApiError::NotFound) => None,
            Err(error) => return Err(error),
        };
        self.state().ledger.read(key, standing);
        Ok(())
    }

    pub(super) fn count(&self, kind: StandingKind, outcome: &'static str) {
        self.state().count(label(kind), outcome);
    }

    /// Reports a failed write, and pauses the kind if all of it is concerned. Returns how long it is paused.
    pub(super) fn failed(&self, key: &StandingKey, error: &ApiError) -> Option<Duration> {
        self.failed_on(label(key.kind), self.regarding(key), error)
    }

    /// The same for any object, given the label of its kind.
    pub(super) fn failed_on(&self, kind: &'static str, object: Regarding, error: &ApiError) -> Option<Duration> {
        self.report_on(kind, object, error);
        let namespace = error.is_of_the_kind()?;
        let mut state = self.state();
        state.problems.insert(kind, causes(error));
        Some(state.close(kind, namespace, Instant::now()))
    }

    /// Counts and logs a failure, and writes an Event with the remedy if a person has to act.
    pub(super) fn report(&self, key: &StandingKey, error: &ApiError) {
        self.report_on(label(key.kind), self.regarding(key), error);
    }

    fn report_on(&self, kind: &'static str, object: Regarding, error: &ApiError) {
        if matches!(error, ApiError::NotHolder) {
            return;
        }
        self.state().count(kind, error.label());
        let message = causes(error);
        tracing::warn!(kind, namespace = object.namespace, name = object.name, error = message, "not written");
        let regarding = match error {
            error if error.is_of_the_kind().is_some() => self.lease(),
            ApiError::Invalid { .. } => object,
            _ => return,
        };
        self.recorder.tell(Notice {
            regarding,
            reason: error.reason().to_owned(),
            about: kind.into(),
            note: format!("{kind} cannot be written: {message}"),
            is_warning: true,
        });
    }

    /// The Lease represents the program itself in Events.
    pub(super) fn lease(&self) -> Regarding {
        Regarding::lease(&self.options.system_namespace, &self.options.lease)
    }

    pub(super) fn regarding(&self, key: &StandingKey) -> Regarding {
        let resource = resource(key.kind);
        let kind = match key.kind {
            StandingKind::ServiceRecordStatus => "ServiceDNSRecord",
            StandingKind::IngressRecordStatus => "IngressDNSRecord",
            StandingKind::Endpoint | StandingKind::ExternalDnsEndpoint => "DNSEndpoint",
            StandingKind::ClusterStatus => "KubeFedCluster",
            StandingKind::DomainAnnotations | StandingKind::DomainStatus => "Domain",
        };
        Regarding {
            api_version: format!("{}/{}", resource.group, resource.version),
            kind: kind.to_owned(),
            namespace: key.namespace.clone(),
            name: key.name.clone(),
            uid: self.state().ledger.standing(key).map(|standing| standing.uid.clone()),
        }
    }

    /// Writes an Event if another client writes the object too.
    pub(super) fn tell_of_foreign_writes(&self, key: &StandingKey, written: Option<&(Effect, Option<Standing>)>) {
        let Some((effect, before)) = written else { return };
        let who = before.as_ref().map_or_else(
            || "another client deleted it".to_owned(),
            |standing| match &standing.manager {
                Some(manager) => format!("field manager {manager} changed it"),
                None => "another client changed it".to_owned(),
            },
        );
        let (reason, note) = match effect {
            Effect::Healed if key.kind.is_endpoint() => {
                let note = format!("{who}, and mcdns restored it: it follows its DNS record, so change that instead");
                ("Restored", note)
            }
            Effect::Stopped => {
                tracing::warn!(
                    kind = label(key.kind),
                    namespace = key.namespace,
                    name = key.name,
                    who,
                    "no longer written, because another client keeps changing it"
                );
                let note = format!(
                    "{who}, the tenth such write in a row; mcdns stops writing it until it has been left alone \
                     for ten minutes. Answers are not affected. Turn off the other writer (KubeFed's DNS controllers, \
                     for instance)"
                );
                ("ForeignWriter", note)
            }
            Effect::None | Effect::Changed | Effect::Healed => return,
        };
        let is_warning = *effect == Effect::Stopped;
        self.recorder.tell(Notice {
            regarding: self.regarding(key),
            reason: reason.to_owned(),
            about: "".into(),
            note,
            is_warning,
        });
    }
}

impl State {
    pub(super) fn count(&mut self, kind: &'static str, outcome: &'static str) {
        *self.writes.entry((kind, outcome)).or_default() += 1;
    }

    pub(super) fn closed_for(&self, kind: &'static str, namespace: &str, now: Instant) -> Option<Duration> {
        let until = |namespace: &str| self.closed.get(&(kind, namespace.to_owned())).copied();
        let left = until("").max(until(namespace))?.checked_duration_since(now)?;
        // The first attempt after the pause goes through, and pauses the kind again if it still fails.
        Some(left).filter(|left| !left.is_zero())
    }

    /// Pauses a kind, in one namespace or in all. Returns for how long.
    fn close(&mut self, kind: &'static str, namespace: &str, now: Instant) -> Duration {
        self.forget_pauses(now);
        let others = self.closed.keys().filter(|(one, other)| *one == kind && other != namespace).count();
        let pause = KIND_PAUSE.max(NAMESPACE_SHARE * u32::try_from(others).unwrap_or(u32::MAX));
        self.closed.insert((kind, namespace.to_owned()), now + pause);
        pause
    }

    /// An entry that was not retried when it was due is no longer needed.
    fn forget_pauses(&mut self, now: Instant) {
        self.closed.retain(|_, until| now < *until + KIND_PAUSE);
    }

    /// Ends the pause of a kind after an object could be written.
    pub(super) fn open(&mut self, kind: &'static str, namespace: &str) {
        self.forget_pauses(Instant::now());
        self.closed.retain(|(one, place), _| *one != kind || (!place.is_empty() && place != namespace));
        if self.closed.keys().all(|(one, _)| *one != kind) {
            self.problems.remove(kind);
        }
    }
}

/// The path to which this part of the object is written.
pub(super) fn place(key: &StandingKey) -> Place<'_> {
    let object = Place::object(resource(key.kind), &key.namespace, &key.name);
    match key.kind {
        StandingKind::ServiceRecordStatus
        | StandingKind::IngressRecordStatus
        | StandingKind::ClusterStatus
        | StandingKind::DomainStatus => object.sub("status"),
        StandingKind::Endpoint | StandingKind::ExternalDnsEndpoint | StandingKind::DomainAnnotations => object,
    }
}

pub(super) fn resource(kind: StandingKind) -> Resource {
    match kind {
        StandingKind::ServiceRecordStatus => SERVICE_RECORDS,
        StandingKind::IngressRecordStatus => INGRESS_RECORDS,
        StandingKind::Endpoint => ENDPOINTS,
        StandingKind::ExternalDnsEndpoint => EXTERNAL_DNS_ENDPOINTS,
        StandingKind::ClusterStatus => CLUSTERS,
        StandingKind::DomainAnnotations | StandingKind::DomainStatus => DOMAINS,
    }
}

/// Name of a kind for metrics and messages.
pub(super) fn label(kind: StandingKind) -> &'static str {
    match kind {
        StandingKind::ServiceRecordStatus => "servicednsrecord_status",
        StandingKind::IngressRecordStatus => "ingressdnsrecord_status",
        StandingKind::Endpoint => "dnsendpoint",
        StandingKind::ExternalDnsEndpoint => "externaldns_dnsendpoint",
        StandingKind::ClusterStatus => "kubefedcluster_status",
        StandingKind::DomainAnnotations => "domain_annotation",
        StandingKind::DomainStatus => "domain_status",
    }
}
