//! The list of names, and everything about one name.

use std::{net::IpAddr, sync::Arc};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_engine::{Explanation, NameRouting, NameState, RecordUsage, TrafficExplanation};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    Admin,
    answer::answer,
    error::{ApiError, Result},
    explain::{self, Answered, Changed},
    index::IndexedRecord,
    paging::{Limit, Page},
    publishers::{self, Publication},
    views::{self, select_view},
};

/// Changes in [`NameDetail::history`].
const RECENT_CHANGES: usize = 20;

/// A global name, a host, an alias or a name with static records. Levels are part of their global name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct NameSummary {
    /// The name.
    pub name: String,
    /// `Kind namespace/name` of its record; absent for static records and the DNSEndpoints of others.
    pub record: Option<String>,
    /// The health of its record.
    pub state: Option<NameState>,
    /// `namespace/name` of its TrafficPolicy.
    pub policy: Option<String>,
    /// The pools of its record.
    pub pools: Vec<PoolSummary>,
    /// The view that is shown. Absent without views.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<String>,
}

/// One cluster or external target of a name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct PoolSummary {
    /// Its name.
    pub name: String,
    /// Its percentage of the traffic of clients whose location is unknown.
    pub share: f64,
    /// Whether the cluster, its endpoints or one of its addresses is down.
    pub down: bool,
}

/// Everything about one name.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct NameDetail {
    /// What a client gets for A, AAAA and every other type that the name has.
    pub answers: Vec<Answered>,
    /// Why; absent if only master files are served.
    pub explanation: Option<Explanation>,
    /// The steps of traffic management, if a policy or a drain applies.
    pub traffic: Option<TrafficExplanation>,
    /// Levels and shares, if a record holds the name.
    pub routing: Option<NameRouting>,
    /// The last 20 changes, newest first.
    pub history: Vec<Changed>,
    /// The state at each publisher of its zone.
    pub publishers: Vec<Publication>,
    /// The view that is shown. Absent without views.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<String>,
    /// The answers in every view, in the order of the settings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub views: Vec<ViewAnswers>,
}

/// The answers at a name in one view.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ViewAnswers {
    /// The view.
    pub view: String,
    /// What its clients get.
    pub answers: Vec<Answered>,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct NamesQuery {
    /// Words that must all be in the name or in the name of its record, in any case.
    pub(crate) q: String,
    /// Only names in this state.
    #[param(inline)]
    pub(crate) state: Option<NameState>,
    /// Only names that have this cluster or external target as a pool.
    pub(crate) cluster: Option<String>,
    /// The view whose names are listed; by default the last.
    pub(crate) view: Option<String>,
    /// Items to skip.
    pub(crate) offset: usize,
    /// Most items.
    #[param(value_type = usize, minimum = 1, maximum = 1000, default = 100)]
    pub(crate) limit: Limit,
}

pub(crate) async fn search(admin: &Admin, query: &NamesQuery) -> Result<Page<NameSummary>> {
    let text = query.q.to_lowercase();
    let words: Vec<&str> = text.split_whitespace().map(|word| word.trim_end_matches('.')).collect();
    let index = admin.index().await?;
    let index = index.in_view(query.view.as_deref())?;
    let of_records = index.names.iter().map(|(name, record)| (name, Some(&**record)));
    let others = index.other_names.iter().filter(|name| !index.names.contains_key(*name)).map(|name| (name, None));
    let matches = |(name, record): &(&String, Option<&IndexedRecord>)| {
        let usage = record.map(|record| &record.summary.usage);
        let mut pools = usage.into_iter().flat_map(|usage| &usage.pools);
        query.state.is_none_or(|state| usage.is_some_and(|usage| usage.state == state))
            && query.cluster.as_deref().is_none_or(|cluster| pools.any(|pool| *pool.name == *cluster))
            && words.iter().all(|word| name.contains(word) || record.is_some_and(|one| one.searched.contains(word)))
    };
    let mut found: Vec<_> = of_records.chain(others).filter(matches).collect();
    found.sort_by_key(|(name, _)| *name);
    Ok(Page::of(found, query.offset, query.limit, |(name, record)| {
        let pools = record.iter().flat_map(|record| &record.summary.usage.pools).map(|pool| PoolSummary {
            name: pool.name.to_string(),
            share: f64::from(pool.parts) * 100.0 / f64::from(RecordUsage::WHOLE),
            down: pool.is_down,
        });
        NameSummary {
            name: name.clone(),
            record: record.map(|record| record.title.clone()),
            state: record.map(|record| record.summary.usage.state),
            policy: record.and_then(|record| record.summary.policy.as_ref()).map(ToString::to_string),
            pools: pools.collect(),
            view: index.name().map(str::to_owned),
        }
    }))
}

pub(crate) async fn detail(
    admin: &Admin,
    name: OwnerName,
    client: Option<IpAddr>,
    view: Option<String>,
) -> Result<NameDetail> {
    let selected = admin.view(move |state| {
        let selected = select_view(state.engine(), view.as_deref(), client)?;
        Ok::<_, ApiError>((views::name_of(&selected), state.engine().views().to_vec()))
    });
    let (view, all) = selected.await??;
    let (snapshot, condition) = (Arc::clone(&admin.runtime.store().load()), admin.runtime.status().condition);
    let apex = std::iter::successors(Some(name.clone()), OwnerName::parent).find(|apex| snapshot.zone(apex).is_some());
    let answers = |view: Option<&str>| {
        let snapshot = views::served(&snapshot, view);
        let entry = apex.as_ref().and_then(|apex| snapshot.zone(apex)?.entry(&name));
        let mut types = vec![RecordType::A, RecordType::AAAA];
        let others = entry.into_iter().flat_map(|entry| entry.rrsets).map(|rrset| rrset.record_type);
        types.extend(others.filter(|one| !matches!(*one, RecordType::A | RecordType::AAAA | RecordType::CNAME)));
        types.into_iter().map(|asked| answer(snapshot, condition, &name, asked, client)).collect()
    };
    let mut detail = NameDetail {
        answers: answers(view.as_deref()),
        explanation: None,
        traffic: None,
        routing: None,
        history: Vec::new(),
        publishers: apex.as_ref().map(|apex| publishers::of_name(admin, apex, &name)).unwrap_or_default(),
        view,
        views: all
            .iter()
            .map(|one| ViewAnswers { view: one.name.to_string(), answers: answers(Some(&one.name)) })
            .collect(),
    };
    detail.publishers.retain(|one| admin.publisher_views.of(&one.publisher) == detail.view.as_deref());
    if !admin.has_federation {
        return Ok(detail);
    }
    admin
        .view(move |state| {
            let engine = select_view(state.engine(), detail.view.as_deref(), None)?;
            let mut explanation = state.sites().explain(&engine, engine.explain(&name));
            explanation.hints.extend(state.engine().inspect().view_hints(&name));
            detail.explanation = Some(explain::with_hints(&name, explanation, state.source_diagnostics()));
            detail.traffic = engine.explain_traffic(&name, state.clients(), client);
            detail.routing = engine.routing(&name, state.clients(), client);
            let changes = crate::explain::changes_behind(state, &name);
            detail.history = changes.iter().take(RECENT_CHANGES).map(|change| Changed::from(&**change)).collect();
            Ok(detail)
        })
        .await?
}
