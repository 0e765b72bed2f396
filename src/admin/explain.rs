//! The responses of `/explain`, which says why a name has its answer, and of `/history`, which lists changes of names.

use std::{iter::successors, net::IpAddr, sync::Arc};

use axum::http::StatusCode;
use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, display_rdata};
use mcdns_engine::{Engine, Explanation, ServedView, TrafficExplanation};
use mcdns_model::{
    ObjectRef, Timestamp, WorkloadRef,
    check::{CommandFlags, Finding, Help, OneLine, hints},
    collections::StableSort as _,
};
use mcdns_runtime::{SourceId, State};
use mcdns_serve::Condition;
use mcdns_state::Change;
use mcdns_zone::{Snapshot, clients::ClientMap};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Admin,
    answer::answer,
    error::{ApiError, Result},
    failover, objects,
    paging::Limit,
    publishers::{self, Publication},
    views::{self, select_view},
};

/// An explanation together with the answers it explains.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Explained)]
pub struct ExplainedName {
    /// The view that is explained. Absent without views.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<String>,
    /// What a client gets, by type asked for.
    pub answers: Vec<Answered>,
    /// Why.
    #[serde(flatten)]
    pub explanation: Explanation,
    /// The steps of traffic management, if a policy or a drain applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<TrafficExplanation>,
    /// The state at each publisher of the zone, if a running server has a record for the name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publishers: Vec<Publication>,
    /// Up to 100 findings about the workload that has the name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<String>)]
    pub findings: Vec<Help>,
    // Without a view or a client in the request, the other fields explain the last view, and this one has the rest.
    /// The same for the views before the last, unless a view or a client was given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(no_recursion)]
    pub other_views: Vec<ExplainedName>,
}

impl ExplainedName {
    /// Adds those of the `findings` that are about the name's workload, except those about its other host names.
    /// Removes the hints that say the same.
    pub fn add_findings<'d>(&mut self, engine: &Engine, findings: impl Iterator<Item = &'d Finding>) {
        let owners: Vec<_> = engine.served().filter_map(|view| view.owner_of(&self.explanation.name)).collect();
        let Some(owner) = owners.last() else { return };
        let workload = WorkloadRef { kind: owner.workload_kind(), name: owner.name.clone() };
        let concerns_name = |finding: &&Finding| {
            let record = finding.subject.as_ref().and_then(ObjectRef::record);
            record.is_none_or(|record| record.host().is_none() || owners.contains(&record))
        };
        self.findings = objects::describe_findings(engine, &workload, findings.filter(concerns_name));
        let in_other_views = self.other_views.iter_mut().map(|other| &mut other.explanation);
        for explanation in in_other_views.chain([&mut self.explanation]) {
            explanation.hints.retain(|hint| !self.findings.contains(hint));
        }
    }

    /// Adds the flags to the commands in its findings and hints.
    pub(crate) fn add_flags(&mut self, flags: &CommandFlags) {
        for help in self.findings.iter_mut().chain(&mut self.explanation.hints) {
            *help = help.with_flags(flags);
        }
        for other in &mut self.other_views {
            other.add_flags(flags);
        }
    }
}

/// What is to be explained.
#[derive(Debug, Clone, Copy)]
pub struct Question<'a> {
    /// The name.
    pub name: &'a OwnerName,
    /// A and AAAA by default.
    pub record_type: Option<RecordType>,
    /// The client's address.
    pub client: Option<IpAddr>,
}

/// What a client gets.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Answered {
    /// Type asked for.
    #[schema(value_type = String)]
    pub asked: RecordType,
    /// RCODE.
    pub rcode: String,
    /// Records of the answer section in presentation format.
    pub records: Vec<String>,
}

/// A change of a name.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Changed {
    /// When it was computed, in milliseconds since 1970.
    #[schema(value_type = i64)]
    pub at: Timestamp,
    /// The generation that it belongs to.
    pub generation: u64,
    /// Zone of the name.
    #[schema(value_type = String)]
    pub apex: OwnerName,
    /// The name.
    #[schema(value_type = String)]
    pub owner: OwnerName,
    /// Its RRsets until then; empty where it did not exist.
    #[schema(value_type = Vec<(String, u32, Vec<String>)>)]
    pub before: Vec<RrsetText>,
    /// Its RRsets from then on; empty where it is gone.
    #[schema(value_type = Vec<(String, u32, Vec<String>)>)]
    pub after: Vec<RrsetText>,
    // An observation is an input of the engine, such as a changed object.
    /// Which observations caused it.
    pub reason: String,
}

/// Type, TTL and the data in presentation format.
pub type RrsetText = (RecordType, Ttl, Vec<String>);

impl From<&Change> for Changed {
    fn from(change: &Change) -> Self {
        let Change { at, generation, apex, owner, before, after, reason } = change;
        let text = |rrset: &Rrset| {
            let data = rrset.data().iter().map(|data| display_rdata(rrset.record_type, data));
            (rrset.record_type, rrset.ttl, data.collect())
        };
        Self {
            at: *at,
            generation: *generation,
            apex: apex.clone(),
            owner: owner.clone(),
            before: before.iter().map(text).collect(),
            after: after.iter().map(text).collect(),
            reason: reason.clone(),
        }
    }
}

/// Calls `explain` with the view that is named or that the client selects, or else with every view.
pub fn in_views(
    engine: &Engine,
    view: Option<&str>,
    client: Option<IpAddr>,
    explain: impl Fn(&ServedView<'_>) -> ExplainedName,
) -> Result<ExplainedName> {
    let explain = |view: &ServedView<'_>| {
        let mut explained = explain(view);
        explained.explanation.add_hints(engine.inspect().view_hints(&explained.explanation.name));
        explained
    };
    let mut explained = explain(&select_view(engine, view, client)?);
    if view.is_none() && client.is_none() {
        let others = engine.served().filter(|other| views::name_of(other) != explained.view);
        explained.other_views = others.map(|other| explain(&other)).collect();
    }
    Ok(explained)
}

/// Adds the answers of `snapshot` to the explanation (A and AAAA, unless the question has a type), and the `findings`
/// that may be the cause.
///
/// With `knows_zones`, a snapshot without zones means that there are none. Otherwise the server is still waiting for
/// them, and answers as one that is not ready.
pub fn add_answers<'d>(
    Question { name, record_type, client }: Question<'_>,
    view: &ServedView<'_>,
    snapshot: &Snapshot,
    clients: &Arc<ClientMap>,
    knows_zones: bool,
    explanation: Explanation,
    findings: impl IntoIterator<Item = &'d Finding>,
) -> ExplainedName {
    let explanation = with_hints(name, explanation, findings);
    let types = record_type.map_or_else(|| vec![RecordType::A, RecordType::AAAA], |one| vec![one]);
    let snapshot = &snapshot.clone().with_clients(clients.clone());
    let is_ready = knows_zones || snapshot.zones().len() > 0;
    let condition = if is_ready { Condition::Ready } else { Condition::NotReady };
    let answers = types.into_iter().map(|asked| answer(snapshot, condition, name, asked, client)).collect();
    let traffic = view.for_client(clients, client).explain_traffic(name);
    ExplainedName {
        view: views::name_of(view),
        answers,
        explanation,
        traffic,
        publishers: Vec::new(),
        findings: Vec::new(),
        other_views: Vec::new(),
    }
}

/// Adds those of the `findings` that may be the cause.
pub(crate) fn with_hints<'d>(
    name: &OwnerName,
    mut explanation: Explanation,
    findings: impl IntoIterator<Item = &'d Finding>,
) -> Explanation {
    explanation.hints.splice(0..0, hints(name, explanation.record.is_none(), findings));
    explanation
}

pub(crate) fn parse_name(text: &str) -> Result<OwnerName> {
    let invalid = |error| format!("`{}` is not a valid name: {error}", OneLine(text));
    text.parse().map_err(|error| ApiError::new(StatusCode::BAD_REQUEST, invalid(error)).about("name"))
}

/// Explains a name with what a running server knows besides its engine.
pub(crate) fn at_server(state: &State, view: &ServedView<'_>, name: &OwnerName) -> Explanation {
    let mut explanation = state.sites().explain(view, view.explain(name));
    if let Some(apex) = skydns_zone(state, view, name) {
        explanation.verdict = format!("{name} is answered from the SkyDNS keys of the zone {apex}");
        if explanation.zone.as_ref() != Some(apex) {
            explanation.zone = Some(apex.clone());
            // The hints are about the engine's zones.
            explanation.hints.clear();
        }
    }
    explanation
}

/// Returns the SkyDNS zone that answers for a name. A zone of the engine takes precedence if it is closer to the name,
/// or if it has the same apex and the name exists in it.
fn skydns_zone<'s>(state: &'s State, view: &ServedView<'_>, name: &OwnerName) -> Option<&'s OwnerName> {
    let apex = state.skydns_zones().filter(|apex| name.is_at_or_below(apex)).max_by_key(|apex| apex.label_count())?;
    let snapshot = view.snapshot();
    let is_shadowed = match successors(Some(name.clone()), OwnerName::parent).find(|own| snapshot.zone(own).is_some()) {
        Some(own) if own == *apex => answer(snapshot, Condition::Ready, name, RecordType::A, None).rcode != "NXDOMAIN",
        Some(own) => own.is_below(apex),
        None => false,
    };
    if is_shadowed { None } else { Some(apex) }
}

pub(crate) async fn explain(
    admin: &Admin,
    name: &str,
    record_type: Option<RecordType>,
    client: Option<IpAddr>,
    view: Option<String>,
) -> Result<ExplainedName> {
    let name = parse_name(name)?;
    admin.require_federation("federation to explain")?;
    let knows_zones = admin.runtime.status().knows_zones;
    let store = Arc::clone(admin.runtime.store());
    let runtime = admin.runtime.clone();
    let explain = move |state: &State, engine: &ServedView<'_>| {
        let question = Question { name: &name, record_type, client };
        let explanation = at_server(state, &engine.for_client(state.clients(), client), &name);
        let findings = state.source_diagnostics();
        // The engine's snapshot lacks the SkyDNS zones, and denies names that an unread source may have.
        let snapshot = store.load();
        let served = views::served(&snapshot, views::name_of(engine).as_deref());
        let mut explained = add_answers(question, engine, served, state.clients(), knows_zones, explanation, findings);
        explained.explanation.add_hints(publishers::delegation_hints(runtime.publishing(), engine, &name));
        if explained.answers.iter().any(|answered| answered.rcode == "SERVFAIL") {
            let hint = |part| format!("the name or its primary may come from {part}, which this server has not read");
            explained.explanation.add_hints(state.unread().map(hint));
        }
        explained
    };
    let explained = admin.view(move |state| {
        let mut explained = in_views(state.engine(), view.as_deref(), client, |engine| explain(state, engine))?;
        explained
            .add_findings(state.engine(), state.source_diagnostics().chain(state.diagnostics_of(SourceId::ENGINE)));
        Ok::<_, ApiError>(explained)
    });
    let mut explained = explained.await??;
    add_publishers(admin, &mut explained).await?;
    for other in &mut explained.other_views {
        add_publishers(admin, other).await?;
    }
    if let Some(service) = objects::suggested_service(&explained.explanation.name) {
        objects::explain(admin, service).await?.add_hints(&mut explained.explanation);
    }
    Ok(explained)
}

async fn add_publishers(admin: &Admin, explained: &mut ExplainedName) -> Result<()> {
    let name = explained.explanation.name.clone();
    let view = explained.view.clone();
    // Publishers do not copy SkyDNS keys.
    let is_from_keys = admin.view(move |state| {
        state.engine().in_view(view.as_deref()).is_some_and(|view| skydns_zone(state, &view, &name).is_some())
    });
    if is_from_keys.await? {
        return Ok(());
    }
    let has_records = explained.answers.iter().any(|answered| !answered.records.is_empty());
    if let Some(apex) =
        explained.explanation.zone.as_ref().filter(|apex| has_records || **apex == explained.explanation.name)
    {
        explained.publishers = publishers::of_name(admin, apex, &explained.explanation.name);
        explained.publishers.retain(|one| admin.publisher_views.of(&one.publisher) == explained.view.as_deref());
        failover::describe(admin, apex, &explained.explanation.name, &mut explained.publishers).await?;
    }
    Ok(())
}

/// Returns the changes of a name and, if it is a `dnsPrefix` name, those of the global name that it leads to.
pub(crate) fn changes_behind(state: &State, name: &OwnerName) -> Vec<Arc<Change>> {
    let global = state.engine().inspect().prefix_target(name);
    let mut changes: Vec<_> = global.iter().chain([name]).flat_map(|name| state.history().of(name)).collect();
    changes.stable_sort_by_key(|change| std::cmp::Reverse(change.at));
    changes
}

/// Returns the changes of a name, or the latest ones of all names.
pub(crate) async fn history(admin: &Admin, name: Option<&str>, limit: Option<Limit>) -> Result<Vec<Changed>> {
    let name = name.map(parse_name).transpose()?;
    admin.require_federation("federation to explain")?;
    let changes = admin.view(move |state| match name {
        Some(name) => changes_behind(state, &name),
        None => state.history().latest(limit.unwrap_or_default().0),
    });
    let changes = changes.await?;
    Ok(changes.iter().take(limit.map_or(usize::MAX, |limit| limit.0)).map(|change| Changed::from(&**change)).collect())
}
