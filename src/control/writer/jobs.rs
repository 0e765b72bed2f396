//! The *writer* keeps the statuses and DNSEndpoints in the host cluster up to date. This module has the state and the
//! steps that all its jobs share. A job reconciles one Kubernetes object: it compares, waits for the rate limiter,
//! checks the leader lease, applies the object and records the result.
//!
//! A `Standing` is the cached summary of an existing object, and a `StandingKey` identifies it.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use mcdns_crds::{
    Condition, Standing, StandingKey, StandingKind,
    resources::{CLUSTERS, DOMAINS, ENDPOINTS, EXTERNAL_DNS_ENDPOINTS, INGRESS_RECORDS, Resource, SERVICE_RECORDS},
    standing,
};
use mcdns_model::{
    ClusterName, NamespacedName, RecordId,
    check::{Finding, Reason, causes},
    member::Verdict,
};
use serde_json::Value;
use tokio::{sync::watch, time::Instant};

use super::{
    SerialAnnotation, WriterOptions,
    cache::{Effect, NextAction, ObjectCache},
    rate_limiter::{Pace, RateLimiter},
    report::Times,
    undeclared::Undeclared,
};
use crate::{
    Leadership, Notice, Recorder, Regarding,
    desired::DesiredState,
    host::{ApiError, ApiPath, Host},
    traffic::TrafficObject,
};

/// Shortest time between two writes of an object: ten writes per second.
pub(super) const COOLDOWN: Duration = Duration::from_millis(100);
/// Immediate attempts for one write. A conflict is retried after a fresh read, and undeclared fields by omitting them.
pub(super) const ATTEMPTS: u32 = 3;
/// The pause for a kind whose CRD or permission is missing. A permission that is missing in one namespace pauses only
/// that namespace.
const KIND_PAUSE: Duration = Duration::from_secs(30);
/// If many namespaces lack the permission, their pauses grow so that only one is retried per this interval.
const NAMESPACE_RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The help for a write that an outdated CRD prevents.
pub(super) const INSTALL_CRDS: &str = "install the CRDs of mcdns: kubectl apply --server-side --force-conflicts \
                                       --field-manager=mcdns-install --filename deploy/crds. Answers are not affected";

/// The context of all jobs.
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
    pub(super) cache: ObjectCache,
    pub(super) clusters: HashMap<ClusterName, Cluster>,
    pub(super) zones: HashMap<NamespacedName, SerialAnnotation>,
    /// The members' conditions other than health, without timestamps.
    pub(super) members: HashMap<ClusterName, Vec<Condition>>,
    /// Records whose deletion the deletion guard has held at any time since this process started.
    pub(super) held_records: HashSet<RecordId>,
    /// The names of the DNSEndpoints of workloads that this process has seen. An entry is removed with its DNSEndpoint.
    pub(super) discovered: HashSet<String>,
    /// DNSEndpoints that were found by listing an unwatched API group, and that the main loop has yet to queue.
    pub(super) listed: Vec<StandingKey>,
    /// The log already says that DNSEndpoints remain although their creation is turned off.
    pub(super) has_reported_leftovers: bool,
    pub(super) undeclared: Undeclared,
    /// Conditions of Domains, without timestamps.
    pub(super) domains: HashMap<NamespacedName, Vec<Condition>>,
    /// Set if the Domain CRD has no status subresource: the time of the next attempt to write a status.
    pub(super) no_domain_status: Option<Instant>,
    /// Digests of the statuses of TrafficPolicies and Drains, as last read or written since this replica became leader.
    pub(super) traffic: HashMap<TrafficObject, u64>,
    /// The end of each pause for a missing CRD or permission, by kind and namespace. An empty namespace means all.
    paused: HashMap<(&'static str, String), Instant>,
    pub(super) writes: BTreeMap<(&'static str, &'static str), u64>,
    /// The durations of writes.
    pub(super) times: Times,
    pub(super) problems: BTreeMap<&'static str, String>,
}

/// The status to write for a member.
pub(super) struct Cluster {
    pub(super) verdict: Verdict,
    pub(super) written: Option<Instant>,
    /// Only health conditions are written until this time, because a webhook, such as KubeFed's, rejected a status with
    /// other conditions.
    pub(super) health_only_until: Option<Instant>,
}

/// How a job ended.
#[derive(Debug)]
pub(super) enum JobResult {
    /// The object is up to date. It is not checked again for this long.
    Done(Duration),
    /// Requeue the object after this delay, without counting a failure.
    Later(Duration),
    /// It failed and is retried after a pause.
    Failed(ApiError),
}

impl JobResult {
    /// The worse of two results.
    pub(super) fn worse(self, other: Self) -> Self {
        match (self, other) {
            (Self::Failed(one), Self::Failed(other)) => Self::Failed(if other.is_server_wide() { other } else { one }),
            (failed @ Self::Failed(_), _) | (_, failed @ Self::Failed(_)) => failed,
            (Self::Later(one), Self::Later(other)) => Self::Later(one.min(other)),
            (later @ Self::Later(_), _) | (_, later @ Self::Later(_)) => later,
            (Self::Done(one), Self::Done(other)) => Self::Done(one.max(other)),
        }
    }
}

/// An object to apply.
pub(super) struct ApplyRequest<'a> {
    pub(super) key: StandingKey,
    /// Returns the desired object without timestamps; `None` if it is no longer desired.
    pub(super) desired: &'a (dyn Fn(Option<&Standing>) -> Option<Value> + Sync),
    /// Adds the fields that are excluded from comparison: timestamps and the expected version.
    pub(super) finalize: &'a (dyn Fn(&mut Value, Option<&Standing>) + Sync),
    /// Write even if nothing else has changed.
    pub(super) even_if_equal: bool,
}

/// An object that has to be written.
struct Draft {
    /// The existing object.
    before: Option<Standing>,
    /// The desired object, without timestamps.
    object: Value,
    /// Its digest.
    desired: u64,
}

/// The result of applying an object.
pub(super) struct Applied {
    pub(super) job_result: JobResult,
    /// The effect of the write and the object before it; `None` if nothing was written.
    pub(super) written: Option<(Effect, Option<Standing>)>,
}

impl Applied {
    fn without(job_result: JobResult) -> Self {
        Self { job_result, written: None }
    }
}

impl Shared {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the rate limiter and checks the lease. Returns the time limit of the request.
    pub(super) async fn permit(&self) -> Result<Duration, ApiError> {
        self.rate_limiter.acquire(Pace::Even).await;
        self.limit()
    }

    /// False if DNSEndpoints are turned off. Those that mcdns wrote before are still updated.
    pub(super) fn creates_endpoints(&self) -> bool {
        !self.options.endpoint_groups.is_empty()
    }

    /// Whether [`Shared::reconcile`] has anything to do.
    pub(super) fn differs(&self, request: &ApplyRequest<'_>) -> bool {
        !matches!(self.draft(request), Err(NextAction::None))
    }

    /// Checks the lease. Returns the time limit of a request.
    pub(super) fn limit(&self) -> Result<Duration, ApiError> {
        let remaining = self.leadership.borrow().may_write().ok_or(ApiError::NotHolder)?;
        Ok(remaining.min(self.options.request_limit))
    }

    /// Makes the existing object match the desired one.
    pub(super) async fn reconcile(&self, request: &ApplyRequest<'_>) -> Applied {
        let key = &request.key;
        if let Some(remaining) = self.state().paused_for(label(key.kind), &key.namespace, Instant::now()) {
            return Applied::without(JobResult::Later(remaining));
        }
        match self.try_reconcile(request).await {
            Ok(applied) => applied,
            Err(error) => {
                let paused = self.failed(key, &error);
                Applied::without(paused.map_or(JobResult::Failed(error), JobResult::Later))
            }
        }
    }

    async fn try_reconcile(&self, request: &ApplyRequest<'_>) -> Result<Applied, ApiError> {
        let key = &request.key;
        let mut refused = None;
        for _ in 0..ATTEMPTS {
            let draft = match self.draft(request) {
                Err(NextAction::Read) => {
                    self.read(key).await?;
                    continue;
                }
                Err(NextAction::Wait(remaining)) => return Ok(Applied::without(JobResult::Later(remaining))),
                Err(_) => return Ok(Applied::without(JobResult::Done(Duration::ZERO))),
                Ok(draft) => draft,
            };
            let pace = if key.kind.is_endpoint() && draft.before.is_some() { Pace::Burst } else { Pace::Even };
            // The desired object may have changed during the wait.
            let draft = if self.rate_limiter.acquire(pace).await { self.draft(request) } else { Ok(draft) };
            let limit = self.limit()?;
            let Ok(Draft { before, mut object, desired }) = draft else { continue };
            (request.finalize)(&mut object, before.as_ref());
            self.state().cache.begin_request(key);
            match self.host.apply(api_path(key), &object, limit).await {
                Ok(response) => {
                    let effect = self.wrote(key, desired, before.as_ref(), &response)?;
                    // Another client may have changed the object before the response arrived.
                    let next_action = self.state().cache.next_action(key, desired, Instant::now());
                    let job_result = if next_action == NextAction::Write {
                        JobResult::Later(COOLDOWN)
                    } else {
                        JobResult::Done(COOLDOWN)
                    };
                    return Ok(Applied { job_result, written: Some((effect, before)) });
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
                    self.state().cache.forget(key);
                    return Ok(Applied::without(JobResult::Done(Duration::ZERO)));
                }
                Err(error) => return Err(error),
            }
        }
        match refused {
            Some(error) => Err(error),
            None => Ok(Applied::without(JobResult::Done(Duration::ZERO))),
        }
    }

    /// The object to write; if none has to be written now, what to do instead.
    fn draft(&self, request: &ApplyRequest<'_>) -> Result<Draft, NextAction> {
        let key = &request.key;
        let mut state = self.state();
        state.cache.catch_up(key, Instant::now());
        if state.cache.resume(key, Instant::now()) {
            tracing::info!(
                kind = label(key.kind),
                namespace = key.namespace,
                name = key.name,
                "writes resumed after the pause"
            );
        }
        let before = state.cache.existing(key).cloned();
        drop(state);
        // The state lock must not be held while the engine is read.
        let mut object = (request.desired)(before.as_ref()).ok_or(NextAction::None)?;
        self.state().undeclared.leave_out(key.kind, &mut object, Instant::now());
        let desired = standing::digest(&standing::part(key.kind, &object));
        match self.state().cache.next_action(key, desired, Instant::now()) {
            NextAction::None if request.even_if_equal => {}
            NextAction::Write => {}
            next_action => return Err(next_action),
        }
        Ok(Draft { before, object, desired })
    }

    fn wrote(
        &self,
        key: &StandingKey,
        desired: u64,
        before: Option<&Standing>,
        response: &Value,
    ) -> Result<Effect, ApiError> {
        let result = Standing::of(key.kind, response);
        if result.resource_version.is_empty() {
            return Err(ApiError::Garbage { message: "an object without resourceVersion".to_owned() });
        }
        let mut state = self.state();
        let effect = state.cache.wrote(key, desired, before, result, Instant::now());
        state.resume_kind(label(key.kind), &key.namespace);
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

    /// Omits `fields`, which the installed CRD does not declare, from further writes of this kind, and reports that.
    fn leave_out(&self, key: &StandingKey, object: &Value, fields: &[String]) {
        let (kind, now) = (key.kind, Instant::now());
        let mut state = self.state();
        let is_new = |field: &&String| state.undeclared.add(key, object, field, now + self.options.recheck);
        let new_fields: Vec<&str> = fields.iter().filter(is_new).map(String::as_str).collect();
        drop(state);
        if !new_fields.is_empty() {
            let (fields, Resource { group, plural, .. }) = (new_fields.join(" and "), resource(kind));
            tracing::warn!(kind = label(kind), fields, "not written, because the CRD does not declare it");
            let message = format!("{fields} is not written, because the CRD {plural}.{group} does not declare it");
            let diagnostic = Finding::new(Reason::FieldUndeclared, message).help(INSTALL_CRDS);
            self.warn(self.lease(), &diagnostic.with_watched(format!("{plural} {fields}")));
        }
    }

    /// Reads the existing object into the cache.
    pub(super) async fn read(&self, key: &StandingKey) -> Result<(), ApiError> {
        let limit = self.permit().await?;
        self.state().cache.begin_request(key);
        let existing = match self.host.read::<Value>(api_path(key), limit).await {
            Ok(object) => Some(Standing::of(key.kind, &object)),
            Err(ApiError::NotFound) => None,
            Err(error) => return Err(error),
        };
        self.state().cache.read(key, existing);
        Ok(())
    }

    pub(super) fn count(&self, kind: StandingKind, outcome: &'static str) {
        self.state().count(label(kind), outcome);
    }

    /// Reports a failed write. If the error affects the entire kind, pauses the kind and returns the pause.
    pub(super) fn failed(&self, key: &StandingKey, error: &ApiError) -> Option<Duration> {
        self.failed_on(label(key.kind), self.regarding(key), error)
    }

    /// Like [`Self::failed`], for any object, given the label of its kind.
    pub(super) fn failed_on(&self, kind: &'static str, object: Regarding, error: &ApiError) -> Option<Duration> {
        self.report_on(kind, object, error);
        let namespace = error.blocked_namespace()?;
        let mut state = self.state();
        state.problems.insert(kind, causes(error));
        Some(state.pause_kind(kind, namespace, Instant::now()))
    }

    /// Counts and logs a failure, and writes an Event with the remedy if an operator has to act.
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
        let Some(reason) = error.reason() else { return };
        let regarding = if error.blocked_namespace().is_some() { self.lease() } else { object };
        let diagnostic = Finding::new(reason, format!("{kind} cannot be written: {message}"));
        self.warn(regarding, &diagnostic.with_watched(kind));
    }

    /// Sends the Event for a write that has failed or was not made.
    pub(super) fn warn(&self, regarding: Regarding, diagnostic: &Finding) {
        self.recorder.tell(Notice::attached_to(regarding, diagnostic));
    }

    /// The leader Lease, to which Events are attached if they concern no other object.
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
            uid: self.state().cache.existing(key).map(|existing| existing.uid.clone()),
        }
    }

    /// Writes an Event if another client writes the object too.
    pub(super) fn report_foreign_writes(&self, key: &StandingKey, written: Option<&(Effect, Option<Standing>)>) {
        let Some((effect, before)) = written else { return };
        let who = before.as_ref().map_or_else(
            || "another client deleted it".to_owned(),
            |existing| match &existing.manager {
                Some(manager) => format!("field manager {manager} changed it"),
                None => "another client changed it".to_owned(),
            },
        );
        match effect {
            Effect::Healed if key.kind.is_endpoint() => {
                let note = format!("{who}, and mcdns restored it: it follows its DNS record, so change that instead");
                self.recorder.tell(Notice::transition(self.regarding(key), "Restored", note, false));
            }
            Effect::Stopped => {
                tracing::warn!(
                    kind = label(key.kind),
                    namespace = key.namespace,
                    name = key.name,
                    who,
                    "no longer written, because another client keeps changing it"
                );
                let message = format!(
                    "{who}, the tenth such write in a row; mcdns stops writing it until it has been left alone \
                     for ten minutes. Answers are not affected. Turn off the other writer (KubeFed's DNS controllers, \
                     for instance)"
                );
                self.warn(self.regarding(key), &Finding::new(Reason::ForeignWriter, message));
            }
            Effect::None | Effect::Changed | Effect::Healed => {}
        }
    }
}

impl State {
    pub(super) fn count(&mut self, kind: &'static str, outcome: &'static str) {
        *self.writes.entry((kind, outcome)).or_default() += 1;
    }

    pub(super) fn paused_for(&self, kind: &'static str, namespace: &str, now: Instant) -> Option<Duration> {
        let until = |namespace: &str| self.paused.get(&(kind, namespace.to_owned())).copied();
        let remaining = until("").max(until(namespace))?.checked_duration_since(now)?;
        // The first attempt after the pause goes through, and pauses the kind again if it still fails.
        Some(remaining).filter(|remaining| !remaining.is_zero())
    }

    /// Pauses a kind, in one namespace or in all. Returns for how long.
    fn pause_kind(&mut self, kind: &'static str, namespace: &str, now: Instant) -> Duration {
        self.forget_pauses(now);
        let others = self.paused.keys().filter(|(one, other)| *one == kind && other != namespace).count();
        let pause = KIND_PAUSE.max(NAMESPACE_RETRY_INTERVAL * u32::try_from(others).unwrap_or(u32::MAX));
        self.paused.insert((kind, namespace.to_owned()), now + pause);
        pause
    }

    /// Removes expired pauses whose kind was not retried.
    fn forget_pauses(&mut self, now: Instant) {
        self.paused.retain(|_, until| now < *until + KIND_PAUSE);
    }

    /// Ends the pause of a kind after an object could be written.
    pub(super) fn resume_kind(&mut self, kind: &'static str, namespace: &str) {
        self.forget_pauses(Instant::now());
        self.paused.retain(|(paused, scope), _| *paused != kind || (!scope.is_empty() && scope != namespace));
        if self.paused.keys().all(|(one, _)| *one != kind) {
            self.problems.remove(kind);
        }
    }
}

/// The API path to write to: the object itself, or its status subresource.
pub(super) fn api_path(key: &StandingKey) -> ApiPath<'_> {
    let object = ApiPath::object(resource(key.kind), &key.namespace, &key.name);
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
