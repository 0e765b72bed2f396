//! `mcdns clusters`: the members, their health, and how much depends on them.

use std::collections::{BTreeMap, HashSet};

use anyhow::Result;
use http::Method;
use mcdns_admin::{
    drain::DrainSummary,
    overview::{ClusterStatus, ClusterSummary},
};
use mcdns_crds::KubeFedCluster;
use mcdns_engine::{ClusterState, Engine};
use mcdns_model::{
    ClusterName, Inventory, LoadBalancerItem, RecordId, Timestamp,
    check::{FindingCode, OneLine},
    collections::{SortedMap, SortedSet},
    member::{CheckState, ClusterCheck, Health, describe_reason},
};
use mcdns_runtime::now;
use serde::Serialize;

use super::{
    Outcome,
    admin_port::{AdminPort, SHORT_TIMEOUT},
    live, load,
    member_check::paint_state,
};
use crate::{
    args::{Clusters, ClustersOutput, Host},
    output::{Notation, Output, Paint},
    settings::Settings,
};

/// One cluster in the JSON and YAML output. Unknown values are omitted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    /// Name of the cluster.
    name: String,
    /// `karmada`, `argocd` or `flomesh` for a cluster without a KubeFedCluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    inventory: Option<&'static str>,
    /// `Ready`, `NotReady` or `Unknown`.
    health: &'static str,
    /// The reason of the Ready condition, or else of the Offline condition. If a ready cluster has unreadable
    /// resources, it is the condition that reports them.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// Message of the same condition.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    check: Option<Check>,
    cordoned: bool,
    /// Reason in the cordon annotation, if it gives one.
    #[serde(skip_serializing_if = "Option::is_none")]
    cordon_reason: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    drains: Vec<DrainSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    region: Option<String>,
    availability_zones: Vec<String>,
    /// The number of record objects with targets in this cluster.
    records: usize,
    /// The number of workloads with targets in this cluster.
    workloads: usize,
    /// The number of distinct addresses and host names among those targets.
    targets: usize,
    /// RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    created: Option<String>,
    /// `spec.apiEndpoint`.
    #[serde(skip_serializing_if = "Option::is_none")]
    api_endpoint: Option<String>,
    /// `FILE:LINE` of the KubeFedCluster in a federation directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    origin: Option<String>,
    #[serde(skip)]
    created_at: Option<Timestamp>,
    /// The state that `mcdns status` shows, if the cluster is not Ready.
    #[serde(skip)]
    outage: Option<ClusterStatus>,
}

impl Row {
    /// Returns the health and its reason. People get the words of `mcdns status`, and scripts those of the condition.
    fn health_cells(&self, is_terminal: bool) -> (&'static str, Option<&str>) {
        let reason = self.reason.as_deref();
        match self.outage {
            Some(status) if is_terminal => (status.unready_label(), reason.map(describe_reason)),
            _ => (self.health, reason),
        }
    }
}

/// What has targets in one cluster.
#[derive(Default)]
struct Usage {
    records: usize,
    workloads: HashSet<RecordId>,
    targets: SortedSet<LoadBalancerItem>,
}

/// The check of a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Check {
    url: String,
    /// Only a server probes, so without one this is known only for an invalid check.
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip)]
    parsed_state: Option<CheckState>,
}

impl Check {
    fn unprobed(check: &ClusterCheck) -> Self {
        let mut unprobed = Self { url: check.url.to_string(), state: None, reason: None, parsed_state: None };
        if check.state == CheckState::Invalid {
            unprobed.set_state(check.state, Some(check.reason.clone()));
        }
        unprobed
    }

    fn set_state(&mut self, state: CheckState, reason: Option<String>) {
        self.state = Some(state.as_str());
        self.parsed_state = Some(state);
        self.reason = reason;
    }

    fn cell(&self, wide: bool, output: Output) -> String {
        let state = self.parsed_state.map_or_else(|| "set".to_owned(), |state| paint_state(state, output));
        match &self.reason {
            _ if !wide => state,
            Some(reason) => format!("{state}: {} ({})", OneLine(&self.url), OneLine(reason)),
            None => format!("{state}: {}", OneLine(&self.url)),
        }
    }
}

/// Prints the clusters of a directory or of a live host.
pub(super) fn clusters(arguments: &Clusters, settings: &Settings, output: Output) -> Result<Outcome> {
    let directory = live::directory_to_read(arguments.directory.as_deref(), &arguments.host, settings);
    let (engine, live) = match directory {
        Some(path) => {
            let loaded = load::load(path, settings, output)?;
            if loaded.diagnostics.iter().any(|one| matches!(one.code, FindingCode::Syntax | FindingCode::Unreadable)) {
                output.say(
                    "warning: some files cannot be read, so clusters may be missing; `mcdns check DIR` lists them",
                );
            }
            (loaded.engine, BTreeMap::new())
        }
        None => live::clusters(&arguments.host, settings, output)?,
    };
    let mut rows = rows(&engine, &live);
    let needs_server = |row: &Row| row.check.is_some() || (row.outage.is_some() && output.is_terminal());
    if directory.is_none() && rows.iter().any(needs_server) {
        add_server_states(&mut rows, &ask_replica(&arguments.host, settings).unwrap_or_default());
    }
    let text = match arguments.output {
        ClustersOutput::Json => Notation::Json.format(&rows)?,
        ClustersOutput::Yaml => Notation::Yaml.format(&rows)?,
        form => table(&rows, form == ClustersOutput::Wide, now(), output),
    };
    output.print(&text)?;
    if rows.is_empty() {
        output.say("there is no KubeFedCluster; add a cluster with `mcdns join NAME`");
    }
    if rows.iter().filter_map(|row| row.check.as_ref()).any(|check| check.state.is_none()) {
        output.say("note: only a server knows whether a check passes; ask one with `mcdns status`");
    }
    Ok(Outcome::Fine)
}

fn ask_replica(host: &Host, settings: &Settings) -> Result<Vec<ClusterSummary>> {
    AdminPort::in_cluster(host, settings)?.request(Method::GET, "clusters", &[], SHORT_TIMEOUT)
}

/// Copies from a server whether each unready cluster is down, and the state of each check unless that server still
/// probes another URL.
fn add_server_states(rows: &mut [Row], at_server: &[ClusterSummary]) {
    for row in rows {
        let probed = at_server.iter().find(|cluster| cluster.name == row.name);
        if let Some(probed) = probed
            && let Some(outage) = &mut row.outage
        {
            *outage = probed.status;
        }
        if let Some(probed) = probed.and_then(|cluster| cluster.check.as_ref())
            && let Some(check) = &mut row.check
            && check.url == probed.url
        {
            check.set_state(probed.parsed_state(), probed.reason.clone());
        }
    }
}

fn rows(engine: &Engine, live: &BTreeMap<String, KubeFedCluster>) -> Vec<Row> {
    let mut usage = SortedMap::<ClusterName, Usage>::new();
    for key in engine.inspect().record_ids() {
        for entry in engine.inspect().status_of(key).into_iter().flat_map(|status| status.clusters) {
            if !entry.items.is_empty() {
                let usage = usage.entry(entry.cluster).or_default();
                usage.records += 1;
                usage.workloads.insert(key.without_host());
                usage.targets.extend(entry.items);
            }
        }
    }
    let unused = Usage::default();
    let drains = DrainSummary::all(engine, None);
    let row = |(name, state): (&ClusterName, &ClusterState)| {
        let drains = drains.iter().filter(|drain| drain.cluster == *name).cloned().collect();
        Row { drains, ..row(name, state, live.get(&**name), usage.get(name).unwrap_or(&unused)) }
    };
    engine.facts().cluster_states().map(row).collect()
}

fn row(name: &str, state: &ClusterState, live: Option<&KubeFedCluster>, usage: &Usage) -> Row {
    let fact = state.fact();
    let conditions = live.and_then(|cluster| cluster.status.as_ref()).map(|status| &status.conditions[..]);
    let condition = |kind: &str| conditions.into_iter().flatten().find(|condition| condition.kind == kind);
    let health_condition = condition("Ready").or_else(|| condition("Offline"));
    let non_empty = |text: &String| (!text.is_empty()).then(|| text.clone());
    let mut reason = state.conditions.reason().map(|reason| &**reason);
    let mut message = health_condition.and_then(|condition| non_empty(&condition.message));
    if state.health == Health::Ready
        && let Some((condition, why)) = fact.unreadable_conditions().next()
    {
        reason = Some(condition);
        message = Some(why.message.to_string());
    }
    // Argo CD stores no cluster health, and the replicas do not store the results of their probes.
    let is_probed = fact.inventory == Some(Inventory::ArgoCd) && state.object.origin.is_none();
    if is_probed {
        reason = Some("ProbedByReplicas");
        message = Some("see /api/v1/findings on the admin port of a replica".to_owned());
    }
    if fact.is_under_traffic_control {
        reason = Some("TrafficControl");
        message = None;
    }
    Row {
        name: name.to_owned(),
        inventory: fact.inventory.map(Inventory::as_str),
        health: match state.health {
            Health::Ready if !is_probed => "Ready",
            Health::NotReady => "NotReady",
            Health::Ready | Health::Unknown => "Unknown",
        },
        reason: reason.map(str::to_owned),
        message,
        check: state.check.as_ref().map(Check::unprobed),
        cordoned: state.cordoned,
        cordon_reason: fact.cordon_reason.as_deref().map(str::to_owned),
        drains: Vec::new(),
        region: state.locality.written_region.as_deref().map(str::to_owned),
        availability_zones: state.locality.written_availability_zones.iter().map(ToString::to_string).collect(),
        records: usage.records,
        workloads: usage.workloads.len(),
        targets: usage.targets.len(),
        created: state.object.created.and_then(rfc3339),
        api_endpoint: live.and_then(|cluster| non_empty(&cluster.spec.api_endpoint)),
        origin: state.object.origin.as_ref().map(|origin| format!("{}:{}", origin.file, origin.line)),
        created_at: state.object.created,
        outage: (state.health != Health::Ready).then(|| ClusterStatus::of(state.phase)),
    }
}

fn table(rows: &[Row], wide: bool, now: Timestamp, output: Output) -> String {
    let mut headers = vec!["NAME", "HEALTH", "CORDON", "REGION", "ZONES", "SERVING", "TARGETS", "AGE", "REASON"];
    let from_files = rows.iter().any(|row| row.origin.is_some());
    match (wide, from_files) {
        (false, _) => {}
        (true, false) => headers.extend(["SERVER", "MESSAGE"]),
        (true, true) => headers.push("FILE"),
    }
    // Optional columns come last, so that the others keep their positions for scripts.
    let has_drains = rows.iter().any(|row| !row.drains.is_empty());
    headers.extend(has_drains.then_some("DRAINS"));
    let has_inventories = rows.iter().any(|row| row.inventory.is_some());
    headers.extend(has_inventories.then_some("INVENTORY"));
    let has_checks = rows.iter().any(|row| row.check.is_some());
    headers.extend(has_checks.then_some("CHECK"));
    let dash = |text: Option<String>| text.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned());
    let cells = |row: &Row| {
        let (health, reason) = row.health_cells(output.is_terminal());
        let paint = match health {
            "Ready" => Paint::Good,
            "NotReady" | "Down" => Paint::Bad,
            _ => Paint::Odd,
        };
        let cordon = match &row.cordon_reason {
            Some(reason) if wide => format!("cordoned: {reason}"),
            _ => "cordoned".to_owned(),
        };
        let mut cells = vec![
            row.name.clone(),
            output.paint(paint, health),
            if row.cordoned { output.paint(Paint::Odd, &cordon) } else { "-".to_owned() },
            dash(row.region.clone()),
            dash(Some(row.availability_zones.join(","))),
            row.workloads.to_string(),
            row.targets.to_string(),
            dash(row.created_at.map(|created| age(now.0 - created.0))),
            dash(reason.map(str::to_owned)),
        ];
        if wide && from_files {
            cells.push(dash(row.origin.clone()));
        } else if wide {
            cells.extend([dash(row.api_endpoint.clone()), dash(row.message.as_deref().map(one_line))]);
        }
        let drains = row.drains.iter().map(|drain| format!("{}: {} {}%", drain.name, drain.phase, drain.percent));
        cells.extend(has_drains.then(|| dash(Some(drains.collect::<Vec<_>>().join(", ")))));
        cells.extend(has_inventories.then(|| row.inventory.unwrap_or("kubefed").to_owned()));
        cells.extend(has_checks.then(|| dash(row.check.as_ref().map(|check| check.cell(wide, output)))));
        cells
    };
    output.table(&headers, &rows.iter().map(cells).collect::<Vec<_>>())
}

/// Puts a text on one line without tabs, for a cell of a table.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// As kubectl shows it: `45s`, `12m`, `5h`, `3d`, `2y40d`.
fn age(milliseconds: i64) -> String {
    let seconds = milliseconds.max(0) / 1000;
    let minutes = seconds / 60;
    let hours = seconds / 3600;
    let days = seconds / 86_400;
    match (minutes, hours, days) {
        (0..2, _, _) => format!("{seconds}s"),
        (_, 0..2, _) => format!("{minutes}m"),
        (_, 0..48, _) => format!("{hours}h"),
        (_, _, 0..730) => format!("{days}d"),
        _ => format!("{}y{}d", days / 365, days % 365),
    }
}

fn rfc3339(at: Timestamp) -> Option<String> {
    let at = jiff::Timestamp::from_millisecond(at.0).ok()?;
    Some(at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_terminal_gets_the_words_of_status() {
        let reason = "ClusterNotReachable";
        for (status, label) in [
            (ClusterStatus::Down, "Down"),
            (ClusterStatus::InGrace, "Not ready"),
            (ClusterStatus::Cordoned, "Not ready"),
        ] {
            let row =
                Row { health: "Unknown", reason: Some(reason.to_owned()), outage: Some(status), ..Row::default() };
            assert_eq!(row.health_cells(true), (label, Some("unreachable")));
            assert_eq!(row.health_cells(false), ("Unknown", Some(reason)));
        }
    }

    #[test]
    fn ages_are_short() {
        for (seconds, expected) in [
            (-5, "0s"),
            (119, "119s"),
            (120, "2m"),
            (7199, "119m"),
            (7200, "2h"),
            (172_800, "2d"),
            (31_536_000 * 2, "2y0d"),
        ] {
            assert_eq!(age(seconds * 1000), expected);
        }
    }
}
