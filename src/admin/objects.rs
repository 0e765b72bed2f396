//! Explains a Service, an Ingress or a route: where it exists, whether it is selected, and what its names are.

mod selection;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use axum::http::StatusCode;
use futures::{StreamExt as _, stream};
use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, Explanation};
use mcdns_model::{
    NamespacedName, WorkloadKind, WorkloadRef,
    check::{Finding, Help, shorten},
    collections::CollectBTree as _,
    help,
    member::Health,
};
use mcdns_runtime::{Problem, SourceId, mark_repeats};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};
use utoipa::ToSchema;

pub use self::selection::Selection;
use crate::{
    Admin, ApiError,
    error::Result,
    failover,
    publishers::{self, Publication},
    views,
};

/// The maximum number of names in each view, and of findings.
const MAX_LISTED: usize = 100;
/// Limits the concurrent reads in members, because anyone who reaches the admin port can cause them.
static READS: Semaphore = Semaphore::const_new(16);
/// The time for reading an object in all members.
const READ_TIME: Duration = Duration::from_secs(5);

/// What mcdns makes of one Service, Ingress or route.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ExplainedObject {
    /// `Kind namespace/name`.
    pub object: String,
    /// Every cluster, by name.
    pub clusters: Vec<ObjectInCluster>,
    /// Up to 100 names in each view, without levels.
    pub names: Vec<ObjectName>,
    /// Up to 100 findings about it.
    #[schema(value_type = Vec<String>)]
    pub findings: Vec<Help>,
    /// If it has no names: up to 100 other namespaces that have a workload of this kind and name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_namespaces: Vec<String>,
    #[serde(skip)]
    has_record_object: bool,
}

/// The object in one cluster.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ObjectInCluster {
    /// The cluster.
    pub cluster: String,
    /// Whether it exists there; null if that is unknown.
    pub exists: Option<bool>,
    /// Whether a source has selected it.
    pub selected: bool,
    /// Why it is not selected, or else why its addresses are used or not.
    pub reason: String,
}

/// One name of the object.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ObjectName {
    /// The name.
    #[schema(value_type = String)]
    pub name: OwnerName,
    /// Its zone; null if it is not served.
    #[schema(value_type = Option<String>)]
    pub zone: Option<OwnerName>,
    /// Null without views.
    pub view: Option<String>,
    /// What the name has.
    pub answer: String,
    /// Its state at each publisher. Only a running server knows that.
    pub publishers: Vec<Publication>,
}

/// Parses a kind as `kubectl` accepts it. A record object stands for its Service or Ingress.
pub(crate) fn parse_kind(text: &str) -> Option<WorkloadKind> {
    let text = text.to_ascii_lowercase();
    let text = match text.as_str() {
        "svc" | "servicednsrecord" => "service",
        "ing" | "ingresses" | "ingressdnsrecord" => "ingress",
        "vs" => "virtualservice",
        other => other,
    };
    let is_named =
        |kind: &WorkloadKind| matches!(text.strip_prefix(&kind.as_str().to_ascii_lowercase()), Some("" | "s"));
    WorkloadKind::ALL.iter().copied().find(is_named)
}

/// Validates the kind, namespace and name of an object.
pub fn parse_workload(kind: &str, namespace: &str, name: &str) -> Result<WorkloadRef> {
    let invalid = |text: &str, what| {
        ApiError::new(StatusCode::BAD_REQUEST, format!("`{}` is not a valid {what}", shorten(text))).about(what)
    };
    let kinds = || WorkloadKind::ALL.iter().map(|kind| kind.as_str()).collect::<Vec<_>>().join(", ");
    let kind = parse_kind(kind).ok_or_else(|| invalid(kind, "kind").help(format!("write one of {}", kinds())))?;
    for (text, what) in [(namespace, "namespace"), (name, "name")] {
        let is_plain = |one: char| one.is_ascii_lowercase() || one.is_ascii_digit();
        if text.len() > 253
            || !text.starts_with(is_plain)
            || !text.chars().all(|one| is_plain(one) || "-.".contains(one))
        {
            return Err(invalid(text, what).help("write KIND/NAME and the namespace as for kubectl"));
        }
    }
    Ok(WorkloadRef { kind, name: NamespacedName::new(namespace, name) })
}

/// The Service that a name of the form `SERVICE.NAMESPACE.DOMAIN.svc.…` refers to.
pub fn suggested_service(name: &OwnerName) -> Option<WorkloadRef> {
    let label = |index| std::str::from_utf8(name.labels().nth(index)?).ok();
    if label(3) != Some("svc") {
        return None;
    }
    parse_workload("service", label(1)?, label(0)?).ok()
}

/// Describes those of the `findings` that are about a workload.
pub(crate) fn describe_findings<'d>(
    engine: &Engine,
    workload: &WorkloadRef,
    findings: impl Iterator<Item = &'d Finding>,
) -> Vec<Help> {
    let is_about_workload = |finding: &&Finding| {
        let subject = finding.subject.as_ref().and_then(|subject| engine.inspect().workload_of(subject));
        subject.is_some_and(|(other, _)| other == *workload)
    };
    let findings = findings.filter(is_about_workload).take(MAX_LISTED);
    let mut problems: Vec<_> = findings.map(|one| Problem::new(SourceId::ENGINE, one.clone())).collect();
    mark_repeats(&mut problems);
    problems.retain(|problem| !problem.is_repeat());
    problems
        .iter()
        .map(|one| help!("{}: {}", one.shown_object().unwrap_or_default(), one.summary_with_commands()))
        .collect()
}

/// Returns the other namespaces that have a workload of the same kind and name, in alphabetical order.
fn namespaces_with_namesake(engine: &Engine, workload: &WorkloadRef) -> Vec<String> {
    let namesakes = engine.inspect().record_ids().filter(|record| {
        record.name.name == workload.name.name
            && record.name.namespace != workload.name.namespace
            && record.workload_kind() == workload.kind
    });
    let namespaces: BTreeSet<_> = namesakes.map(|record| record.name.namespace.to_string()).collect_btree();
    namespaces.into_iter().take(MAX_LISTED).collect()
}

impl ExplainedObject {
    /// Collects what the engine knows. The engine sees only selected objects, so call [`ExplainedObject::look_up`]
    /// next.
    pub fn new<'d>(engine: &Engine, workload: &WorkloadRef, findings: impl Iterator<Item = &'d Finding>) -> Self {
        let inspector = engine.inspect();
        let records = inspector.records_of_workload(workload);
        let selected: BTreeSet<_> = records.iter().flat_map(|key| inspector.selected_clusters(key)).collect_btree();
        let mut reasons = BTreeMap::new();
        for key in records.iter().take(MAX_LISTED) {
            let own = inspector.claimed_names(key).into_iter().find(|name| inspector.supplies(key, name));
            let record = own.and_then(|name| inspector.explain_brief(&name).record);
            let clusters = inspector.selected_clusters(key);
            for one in record
                .into_iter()
                .flat_map(|record| record.clusters)
                .filter(|one| clusters.iter().any(|name| **name == one.cluster))
            {
                reasons.entry(one.cluster).or_insert(one.reason);
            }
        }
        let clusters = engine.facts().cluster_states().map(|(name, state)| {
            let selected = selected.contains(name);
            let reason = match &state.site {
                _ if selected => reasons.get(&**name).map_or("see its names and findings", String::as_str).to_owned(),
                Some(site) => format!("site {site} reads this cluster; repeat the command there"),
                None if state.health != Health::Ready => "the cluster is not ready".to_owned(),
                None => String::new(),
            };
            ObjectInCluster { cluster: name.to_string(), exists: selected.then_some(true), selected, reason }
        });
        let mut names = Vec::new();
        for view in engine.served() {
            let claimed: BTreeSet<_> = records
                .iter()
                .filter(|key| !inspector.is_only_in_other_views(key, &view))
                .flat_map(|key| view.claimed_names(key))
                .collect_btree();
            names.extend(claimed.into_iter().take(MAX_LISTED).map(|name| {
                let Explanation { zone, verdict, record, .. } = view.explain_brief(&name);
                let is_own = zone.is_some() && view.owner_of(&name).is_some_and(|owner| records.contains(&owner));
                let answer = match record {
                    Some(record) if is_own => record.holds,
                    _ => verdict,
                };
                ObjectName { name, zone, view: views::name_of(&view), answer, publishers: Vec::new() }
            }));
        }
        let other_namespaces = if names.is_empty() { namespaces_with_namesake(engine, workload) } else { Vec::new() };
        Self {
            object: workload.to_string(),
            clusters: clusters.collect(),
            names,
            findings: describe_findings(engine, workload, findings),
            other_namespaces,
            has_record_object: records.iter().any(|key| key.object_key().is_some()),
        }
    }

    /// Reads the object in the clusters where it is not selected, and says why.
    pub async fn look_up(mut self, workload: &WorkloadRef, selection: &Selection) -> Self {
        let deadline = Instant::now() + READ_TIME;
        let has_record = self.has_record_object;
        let open: Vec<_> = self.clusters.iter_mut().filter(|one| one.reason.is_empty()).collect();
        stream::iter(open)
            .for_each_concurrent(None, |one| async move {
                let read = async {
                    let _permit = READS.acquire().await;
                    selection.members.get(&one.cluster.as_str().into(), workload).await
                };
                let found = timeout_at(deadline, read).await;
                let found = found.unwrap_or_else(|_| Err("the cluster did not answer in time".to_owned()));
                one.exists = found.as_ref().ok().map(Option::is_some);
                one.reason = match found {
                    Ok(Some(object)) => selection.why_not(&one.cluster, workload, &object["metadata"], has_record),
                    Ok(None) => "there is no such object".to_owned(),
                    Err(why) => selection.disabled_route_source(workload.kind).unwrap_or(why),
                };
            })
            .await;
        self
    }

    /// Adds a hint for each cluster where the object exists but is not selected. If that fully explains why the name is
    /// missing, these hints replace the explanation's other hints, which only guess at a cause.
    pub fn add_hints(&self, explanation: &mut Explanation) {
        let ignored = self.clusters.iter().filter(|one| one.exists == Some(true) && !one.selected);
        let hints: Vec<_> =
            ignored.map(|one| help!("{} in {} is not selected: {}", &self.object, &one.cluster, &one.reason)).collect();
        let is_conclusive =
            !self.has_record_object && self.clusters.iter().all(|one| one.exists.is_some() && !one.selected);
        if is_conclusive && !hints.is_empty() && explanation.record.is_none() && explanation.zone.is_some() {
            explanation.hints.clear();
        }
        explanation.hints.splice(0..0, hints);
    }
}

pub(crate) async fn explain(admin: &Admin, workload: WorkloadRef) -> Result<ExplainedObject> {
    admin.require_federation("federation to explain")?;

    let wanted = workload.clone();
    let known = admin.view(move |state| {
        ExplainedObject::new(
            state.engine(),
            &wanted,
            state.source_diagnostics().chain(state.diagnostics_of(SourceId::ENGINE)),
        )
    });
    let mut explained = known.await?.look_up(&workload, &admin.selection).await;
    let snapshot = Arc::clone(&admin.runtime.store().load());
    for ObjectName { name, zone, view, publishers, .. } in &mut explained.names {
        let served = views::served(&snapshot, view.as_deref());
        let zone = zone.as_ref().filter(|apex| served.zone(apex).and_then(|zone| zone.entry(name)).is_some());
        let Some(apex) = zone else { continue };
        publishers.extend(publishers::of_name(admin, apex, name));
        publishers.retain(|one| admin.publisher_views.of(&one.publisher) == view.as_deref());
        failover::describe(admin, apex, name, publishers).await?;
    }
    Ok(explained)
}
