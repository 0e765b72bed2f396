//! Writes a Warning Event on each Service, Ingress or route that has a finding, in the members that allow it.
//!
//! Nothing is stored, so a new leader repeats the Events once. A member's errors delay only its own Events.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures::future::{BoxFuture, join_all};
use kube::{Client, core::DynamicObject};
use mcdns_crds::resources::{CLUSTERS, EVENTS};
use mcdns_model::{
    ClusterName, Scope, WorkloadRef,
    check::{Severity, causes},
    collections::SortedMap,
};
use mcdns_publish::Leadership;
use mcdns_runtime::{ProblemList, RuntimeHandle, State};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::{
    events::event_note,
    host::{ApiPath, Host},
    notice::{event_reason, needs_event},
    objects::Object,
    time::now_micros,
    tokens::Members,
};

/// The annotation of a KubeFedCluster that enables Events in that member. Permission to create Events does not count as
/// consent, because many tokens have all permissions.
pub(crate) const EVENTS_ANNOTATION: &str = "mcdns.io/events";

const PERIOD: Duration = Duration::from_secs(5);
/// The most Events for one member in one period.
const BATCH: usize = 25;
const REPEAT_AFTER: Duration = Duration::from_mins(30);
/// The pause for a member that does not allow Events, or has refused one.
const PAUSE: Duration = Duration::from_mins(1);
const TIME_LIMIT: Duration = Duration::from_secs(5);

/// An object, and the reason of its Event.
type Subject = (WorkloadRef, String);
/// Reads an object in a member.
pub type GetObject = fn(Client, WorkloadRef) -> BoxFuture<'static, Result<Option<Value>, String>>;

/// The task that writes the Events.
pub struct MemberEvents {
    /// The source of the findings.
    pub runtime: RuntimeHandle,
    /// Only the leader writes.
    pub leadership: Arc<dyn Leadership>,
    /// The host cluster.
    pub host: Client,
    /// Its system namespace.
    pub namespace: String,
    /// The clients of the members.
    pub members: Arc<dyn Members>,
    /// Reads the object's UID, without which `kubectl describe` does not show the Event.
    pub get_object: GetObject,
    /// Whether this site is an agent, which only reports its clusters to other sites. An agent knows neither the
    /// Domains nor the other clusters, so only findings about a single object in a member get Events.
    pub is_agent: bool,
}

/// What was written to one member.
#[derive(Default)]
struct History {
    written: HashMap<Subject, Instant>,
    paused_until: Option<Instant>,
}

impl History {
    /// Returns the Events to write now.
    fn due(&mut self, wanted: SortedMap<Subject, String>, now: Instant) -> Vec<(Subject, String)> {
        self.written.retain(|_, at| now < *at + REPEAT_AFTER);
        let limit = if self.paused_until.is_some_and(|end| now < end) { 0 } else { BATCH };
        wanted.into_iter().filter(|(subject, _)| !self.written.contains_key(subject)).take(limit).collect()
    }
}

impl MemberEvents {
    /// Runs until the runtime stops.
    pub async fn run(self) {
        let mut histories = SortedMap::<ClusterName, History>::new();
        let is_agent = self.is_agent;
        loop {
            self.leadership.until(true).await;
            sleep(PERIOD).await;
            let problems = self.runtime.problems();
            let Some(mut wanted) = self.runtime.view(move |state| wanted(&problems, state, is_agent)).await else {
                return;
            };
            histories.retain(|cluster, history| wanted.contains_key(cluster) || !history.written.is_empty());
            for cluster in wanted.keys() {
                histories.entry(cluster.clone()).or_default();
            }
            let mut writes = Vec::new();
            for (cluster, history) in &mut histories {
                let due = history.due(wanted.remove(cluster).unwrap_or_default(), Instant::now());
                writes.push(self.write_all(cluster, due, history));
            }
            join_all(writes).await;
        }
    }

    async fn write_all(&self, cluster: &ClusterName, due: Vec<(Subject, String)>, history: &mut History) {
        let Some(client) = self.members.client(cluster).filter(|_| !due.is_empty()) else { return };
        history.paused_until = Some(Instant::now() + PAUSE);
        if allows_events(&self.host, &self.namespace, cluster).await != Ok(true) {
            return;
        }
        for (subject, note) in due {
            if !self.leadership.holds() {
                return;
            }
            let result = self.write(&client, &subject, &note).await;
            // Mark a failed Event as written too. Otherwise it would be retried first each time, and block the others.
            history.written.insert(subject, Instant::now());
            if let Err(error) = result {
                return tracing::info!(%cluster, error, "an Event was not written to a member");
            }
        }
        history.paused_until = None;
    }

    async fn write(&self, client: &Client, (workload, reason): &Subject, note: &str) -> Result<(), String> {
        let Some(object) = (self.get_object)(client.clone(), workload.clone()).await? else { return Ok(()) };
        let DynamicObject { types, metadata, .. } =
            serde_json::from_value(object).map_err(|error| error.to_string())?;
        let (namespace, name) = (&*workload.name.namespace, &*workload.name.name);
        let event = json!({
            "apiVersion": EVENTS.api_version,
            "kind": EVENTS.kind,
            "metadata": {"namespace": namespace, "generateName": "mcdns-"},
            "eventTime": now_micros(),
            "reportingController": "mcdns",
            "reportingInstance": "mcdns",
            "action": "Publish",
            "type": "Warning",
            "reason": reason,
            "note": event_note(note),
            "regarding": {
                "apiVersion": types.map(|types| types.api_version), "kind": workload.kind.as_str(),
                "namespace": namespace, "name": name, "uid": metadata.uid,
            },
        });
        let created =
            Host::new(client.clone()).create(ApiPath::object(EVENTS, namespace, ""), &event, TIME_LIMIT).await;
        created.map(drop).map_err(|error| causes(&error))
    }
}

/// Whether a member has `EVENTS_ANNOTATION`.
pub async fn allows_events(host: &Client, namespace: &str, cluster: &str) -> Result<bool, String> {
    match Host::new(host.clone()).read::<Object>(ApiPath::object(CLUSTERS, namespace, cluster), TIME_LIMIT).await {
        Ok(object) => Ok(object.annotation(EVENTS_ANNOTATION) == Some("true")),
        Err(crate::ApiError::NotFound) => Ok(false),
        Err(error) => Err(causes(&error)),
    }
}

/// Returns the message of each Event to write, by member.
fn wanted(problems: &ProblemList, state: &State, is_agent: bool) -> SortedMap<ClusterName, SortedMap<Subject, String>> {
    let mut wanted = SortedMap::<_, SortedMap<_, _>>::new();
    for finding in problems.iter().filter(|one| one.severity != Severity::Info && needs_event(one)) {
        let is_valid = !is_agent || finding.key().is_some_and(|key| key.scope != Scope::Host);
        let subject = finding.subject.as_ref().filter(|_| is_valid);
        let Some((workload, clusters)) = subject.and_then(|one| state.engine().inspect().workload_of(one)) else {
            continue;
        };
        for cluster in clusters {
            wanted
                .entry(cluster)
                .or_default()
                .entry((workload.clone(), event_reason(finding)))
                .or_insert_with(|| finding.summary());
        }
    }
    wanted
}

#[cfg(test)]
mod tests {
    use mcdns_model::{NamespacedName, WorkloadKind};

    use super::*;

    #[test]
    fn an_event_is_repeated_after_half_an_hour_even_if_its_finding_flaps() {
        let subject =
            (WorkloadRef { kind: WorkloadKind::Service, name: NamespacedName::new("shop", "web") }, String::new());
        let start = Instant::now();
        let wanted = SortedMap::from([(subject.clone(), String::new())]);
        let mut history = History { written: [(subject, start)].into(), paused_until: None };
        assert_eq!(history.due(SortedMap::new(), start).len(), 0);
        let due = [29, 30].map(|minutes| history.due(wanted.clone(), start + Duration::from_mins(minutes)).len());
        assert_eq!(due, [0, 1]);
    }
}
