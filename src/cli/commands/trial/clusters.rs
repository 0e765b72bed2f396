//! What `mcdns try` has found in each context when it starts: whether it is readable, and which kinds were skipped.

use std::sync::Arc;

use mcdns_model::{
    ClusterName,
    check::{Finding, OneLine, Reason, Severity},
    discovery::SourceKind,
    member::ProbeOutcome,
};
use mcdns_sources::{
    Contexts,
    kubernetes::{ClusterReport, Handle, KindReport, Report},
    objects::route_resources,
};

use crate::output::Output;

/// The contexts, and the state of their watches after the first lists.
pub(super) struct Clusters {
    pub(super) contexts: Contexts,
    report: Arc<Report>,
    findings: Vec<Finding>,
}

impl Clusters {
    pub(super) fn new(contexts: Contexts, handle: &Handle) -> Self {
        Self { contexts, report: handle.reports().borrow().clone(), findings: handle.findings() }
    }

    /// Returns the name and the context of the first cluster whose Services were listed.
    pub(super) fn first_readable(&self) -> Option<&(ClusterName, String)> {
        self.contexts.members.iter().find(|(name, _)| self.report.members.get(name).is_some_and(is_readable))
    }

    /// Returns the sources, such as Istio, for which some cluster has a route object.
    pub(super) fn route_sources(&self) -> Vec<SourceKind> {
        let kinds = || self.report.members.values().flat_map(|cluster| &cluster.kinds);
        let has_objects = |resource: &str| kinds().any(|kind| kind.objects > 0 && is_watch_of(kind, resource));
        let found = route_resources().filter(|(resource, _)| has_objects(resource));
        let mut sources: Vec<_> = found.map(|(_, route)| route.source).collect();
        sources.dedup();
        sources
    }

    /// Says for each context what could not be read.
    pub(super) fn print(&self, output: Output) {
        for (name, context) in &self.contexts.members {
            let Some(cluster) = self.report.members.get(name) else { continue };
            let title = if **name == **context { name.to_string() } else { format!("{name} (context {context})") };
            let lines = match (is_readable(cluster), describe_failure(cluster)) {
                (true, None) => [vec![format!("read {title}")], self.describe_skipped(name)].concat(),
                (true, Some(why)) => vec![format!("warning: {title} can be read only in part: {why}")],
                (false, Some(why)) => vec![format!("warning: {title} cannot be read: {why}")],
                (false, None) => vec![format!("warning: {title} has not answered yet")],
            };
            for line in lines {
                output.say(&OneLine(&line).to_string());
            }
        }
        if !self.contexts.namespaces.is_empty() {
            output.say("only the namespaces of --namespace are read; a route also needs that of its Gateway");
        }
    }

    fn describe_skipped(&self, cluster: &ClusterName) -> Vec<String> {
        let notes = self.findings.iter().filter(|finding| finding.severity == Severity::Info);
        let mut lines = Vec::new();
        for note in notes.filter(|note| note.key().is_some_and(|key| key.name == *cluster)) {
            let resources = note.watched.as_deref().unwrap_or_default();
            if note.reason == Reason::ResourceForbidden {
                lines.push(format!("  skipped, because you may not list them: {resources}"));
            } else if note.reason == Reason::ResourceNotServed {
                let absent = route_resources().filter(|(resource, _)| resources.split(", ").any(|one| one == resource));
                let names: Vec<_> = absent.map(|(_, route)| route.label).collect();
                if !names.is_empty() {
                    lines.push(format!("  not installed: {}", names.join(", ")));
                }
            }
        }
        lines
    }
}

/// Whether a watch reads `resource`, which has kubectl's form `PLURAL.GROUP`.
fn is_watch_of(kind: &KindReport, resource: &str) -> bool {
    let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
    kind.path.contains(group) && kind.path.rsplit('/').next() == Some(plural)
}

fn is_readable(cluster: &ClusterReport) -> bool {
    cluster.kinds.iter().any(|kind| kind.synced && is_watch_of(kind, "services"))
}

fn describe_failure(cluster: &ClusterReport) -> Option<String> {
    let error = cluster.kinds.iter().filter(|kind| !kind.missing).find_map(|kind| kind.error.as_ref());
    let outcome = cluster.health.as_ref().and_then(|health| health.outcome.as_ref());
    match (&cluster.misconfigured, error, outcome) {
        (Some(why), _, _) | (_, None, Some(ProbeOutcome::NotReachable(why))) => Some(why.clone()),
        (_, error, _) => error.map(|error| error.message.clone()),
    }
}
