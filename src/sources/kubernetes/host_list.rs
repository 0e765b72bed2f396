//! Reads a host cluster once, for commands.
//!
//! The operator's kubeconfig reaches the host, but may not reach the members. Their objects are therefore reconstructed
//! from the record statuses that the leader writes. A cluster without a target in a status appears to have no such
//! object. Discovered names come from the site's report, or from their DNSEndpoints if the host has no report.

use std::{collections::BTreeMap, sync::Arc};

use kube::{
    Client,
    api::ListParams,
    core::{DynamicObject, ListMeta, Request, TypeMeta},
};
use mcdns_config::Settings;
use mcdns_crds::KubeFedCluster;
use mcdns_engine::WrittenConditions;
use mcdns_model::{
    NamespacedName, ObjectKey, Observation, RecordId, RecordKind, Resource, ResourceKind, Scope,
    check::{Finding, HasHelp, Help, Reason, Severity},
    report::SiteReport,
    site::config::STAMP_ANNOTATION,
};
use mcdns_sites::SiteEvent;
use serde::Deserialize;
use serde_json::json;

use super::{
    host_status::member_objects, inventory_list::add_inventories, site_report::read_report, sites::one_shot::read_sites,
};
use crate::objects::{
    self, Format, RESOURCES, ResourceType,
    api_object::{read_listed, read_objects},
};

/// Objects per page.
const PAGE_SIZE: u32 = 500;
const GRANT_HELP: &str = "bind a ClusterRole that may list them";

/// What a host cluster contains.
#[derive(Debug, Default)]
pub struct HostList {
    /// Its objects, and those that the members must have.
    pub observations: Vec<Observation>,
    /// The findings about them, and about what could not be read.
    pub findings: Vec<Finding>,
    /// The KubeFedClusters as written.
    pub clusters: BTreeMap<String, KubeFedCluster>,
    /// The status conditions of each record object, formatted like `RecordCondition`.
    pub conditions: WrittenConditions,
    /// The site's report, with the leader's observations of the members.
    pub report: Option<Arc<SiteReport>>,
    /// The links, and the reports of the other sites.
    pub site_events: Vec<SiteEvent>,
}

/// Why a host cluster cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum HostListError {
    /// The cluster serves none of the kinds.
    #[error("the cluster has none of the federation CRDs")]
    NoCrds,
    /// The user lacks a permission.
    #[error("the host does not let you list all {kind} objects: {message}")]
    Forbidden {
        /// The kind that was listed.
        kind: &'static str,
        /// The server's message.
        message: String,
    },
    /// Any other failure of a request.
    #[error("cannot list the {kind} objects of the host")]
    Request {
        /// The kind that was listed.
        kind: &'static str,
        /// The failure.
        source: Box<kube::Error>,
    },
    /// An object cannot be parsed.
    #[error("{0}")]
    Malformed(String),
}

impl HasHelp for HostListError {
    fn helps(&self) -> Vec<Help> {
        match self {
            Self::NoCrds => vec![
                "is this the host cluster? Choose another context with --context; the CRDs are in deploy/crds".into(),
            ],
            Self::Forbidden { .. } => vec![GRANT_HELP.into()],
            Self::Request { .. } | Self::Malformed(_) => Vec::new(),
        }
    }
}

#[derive(Deserialize)]
struct Page {
    #[serde(default)]
    metadata: ListMeta,
    items: Option<Vec<DynamicObject>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Condition {
    r#type: String,
    status: String,
    reason: String,
    message: String,
}

/// Lists the objects of all kinds, or of `only` one. `namespace` is the system namespace.
pub async fn list_host(
    client: &Client,
    namespace: &str,
    only: Option<ResourceKind>,
) -> Result<HostList, HostListError> {
    let mut resources: Vec<_> =
        RESOURCES.iter().filter(|row| only.is_none_or(|kind| row.resource_kind == kind)).collect();
    // Clusters come first, so that an access error names them.
    resources.sort_by_key(|row| row.resource_kind != ResourceKind::Cluster);
    let mut host = HostList::default();
    let mut has_crds = false;
    for resource in resources {
        let Some(path) = resource.listing_path(namespace) else { continue };
        let kind = resource.kind_name();
        match list(client, path, resource).await {
            Ok(objects) => {
                has_crds = true;
                for object in &objects {
                    host.add(object, resource)?;
                }
            }
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(kube::Error::Api(status)) if status.code == 403 && resource.is_traffic() => {
                let message = format!("the host does not let you list {kind} objects, so any that exist are left out");
                let note = Finding::new(Reason::ResourceForbidden, message).help(GRANT_HELP);
                host.findings.push(note.with_severity(Severity::Info));
            }
            Err(kube::Error::Api(status)) if status.code == 403 => {
                return Err(HostListError::Forbidden { kind, message: status.message });
            }
            Err(error) => return Err(HostListError::Request { kind, source: Box::new(error) }),
        }
    }
    if has_crds { Ok(host) } else { Err(HostListError::NoCrds) }
}

/// Lists all objects of a kind, page by page.
async fn list(client: &Client, path: String, resource: &ResourceType) -> kube::Result<Vec<DynamicObject>> {
    let requests = Request::new(path);
    let types = TypeMeta { api_version: resource.api_versions[0].to_owned(), kind: resource.kind_name().to_owned() };
    let mut params = ListParams::default().limit(PAGE_SIZE);
    let mut objects = Vec::new();
    loop {
        let request = requests.list(&params).map_err(kube::Error::BuildRequest)?;
        let page: Page = client.request(request).await?;
        for item in page.items.unwrap_or_default() {
            // List items carry neither apiVersion nor kind.
            objects.push(DynamicObject { types: Some(types.clone()), ..item });
        }
        params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if params.continue_token.is_none() {
            return Ok(objects);
        }
    }
}

impl HostList {
    /// Adds the clusters of the inventories, the site's report, and the reports of the linked sites.
    pub async fn add_reports(&mut self, host: &Client, karmada: &Client, namespace: &str, settings: &Settings) {
        let mut options = settings.discovery_options();
        options.inventories.system_namespace = namespace.into();
        self.findings.extend(add_inventories(host, karmada, &options, &mut self.observations).await);
        match read_report(host, namespace, &settings.kubernetes.lease_name.value).await {
            Ok(report) => self.report = report,
            Err(finding) => self.findings.push(finding.with_severity(Severity::Info)),
        }
        let (events, findings) = read_sites(host, namespace, self.report.as_deref()).await;
        self.site_events = events;
        self.findings.extend(findings);
        if self.report.is_none() {
            for Observation { key, .. } in self.observations.iter_mut().filter(|one| *one.key.namespace == *namespace) {
                *key = key.as_stand_in().unwrap_or_else(|| key.clone());
            }
        }
    }

    fn add(&mut self, object: &DynamicObject, resource: &ResourceType) -> Result<(), HostListError> {
        let text = json!(object).to_string();
        let parsed = if resource.is_traffic() { read_listed(&text, resource) } else { parse(object, &text, resource) };
        let (observations, findings) = parsed.map_err(HostListError::Malformed)?;
        self.observations.extend(observations);
        self.findings.extend(findings);
        match resource.resource_kind {
            ResourceKind::Cluster => self.add_cluster(&text)?,
            ResourceKind::ServiceRecord => self.add_status(RecordKind::Service, object, &text),
            ResourceKind::IngressRecord => self.add_status(RecordKind::Ingress, object, &text),
            _ => {}
        }
        Ok(())
    }

    fn add_cluster(&mut self, text: &str) -> Result<(), HostListError> {
        let cluster: KubeFedCluster = serde_json::from_str(text)
            .map_err(|error| HostListError::Malformed(format!("a KubeFedCluster cannot be read: {error}")))?;
        let name = cluster.metadata.name.clone();
        self.observations.push(Observation::new(ObjectKey::observed_member(&name.as_str().into()), Resource::Member));
        self.clusters.insert(name, cluster);
        Ok(())
    }

    /// Adds the member objects and the conditions that a record's status shows.
    fn add_status(&mut self, kind: RecordKind, record: &DynamicObject, text: &str) {
        let namespace = record.metadata.namespace.as_deref().unwrap_or_default();
        let name = record.metadata.name.as_deref().unwrap_or_default();
        let id = RecordId::object(kind, NamespacedName::new(namespace, name));
        if let Some(key) = id.object_key() {
            self.observations.extend(member_objects(text, &key));
        }
        let conditions = Vec::<Condition>::deserialize(&record.data["status"]["conditions"]).unwrap_or_default();
        if !conditions.is_empty() {
            let shown =
                conditions.iter().map(|one| format!("{}={} {}: {}", one.r#type, one.status, one.reason, one.message));
            self.conditions.insert(id, shown.collect());
        }
    }
}

/// Parses an object like a file, so that its unknown fields are reported. Policies and Drains are not parsed this way,
/// because those in the host have a current status, and may have the fields of a newer release.
fn parse(
    object: &DynamicObject,
    text: &str,
    resource: &ResourceType,
) -> Result<(Vec<Observation>, Vec<Finding>), String> {
    let file: Arc<str> = "host".into();
    let selector = objects::managed_selector();
    let context = objects::Context { file: &file, scope: &Scope::Host, selector: &selector };
    let (parsed, mut findings) =
        read_objects(text.as_bytes(), Format::Json, &context).map_err(|error| error.to_string())?;
    // The JSON was generated just now, so its line numbers mean nothing to the user.
    for finding in &mut findings {
        finding.place = None;
    }
    // Linked sites record the version of a shared object in an annotation, which the parser of files ignores.
    let is_stamped = object.metadata.annotations.as_ref().is_some_and(|all| all.contains_key(STAMP_ANNOTATION));
    let listed = if is_stamped { read_listed(text, resource).unwrap_or_default().0 } else { Vec::new() };
    let mut observations = Vec::new();
    for (key, mut object) in parsed {
        let stamp = listed.iter().find(|one| one.key == key).and_then(|one| one.object.as_ref()?.sharing.clone());
        let changed = Arc::make_mut(&mut object);
        changed.origin = None;
        if stamp.is_some() {
            changed.sharing = stamp;
        }
        observations.push(Observation { key, object: Some(object) });
    }
    Ok((observations, findings))
}

#[cfg(test)]
mod tests {
    use mcdns_engine::{Engine, Options, Setup};
    use support::api_server::{ApiServer, Fault};

    use super::*;

    #[tokio::test]
    async fn a_host_gives_policies_with_their_status_and_pools_without_traffic() {
        let (host, options) = (ApiServer::host(), Options::default());
        let (dns, system) = ("multiclusterdns.kubefed.io/v1alpha1", options.system_namespace.to_string());
        let in_system = |name: &str| json!({"name": name, "namespace": system});
        let pool = |cluster: &str, ip: &str| json!({"cluster": cluster, "loadBalancer": {"ingress": [{"ip": ip}]}});
        let (us, eu, web) =
            (pool("us", "192.0.2.1"), pool("eu", "192.0.2.2"), json!({"name": "web", "namespace": "a"}));
        host.put(json!({"apiVersion": dns, "kind": "Domain", "metadata": in_system("d"), "domain": "example.com"}));
        for name in ["us", "eu"] {
            host.put(json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
                "metadata": in_system(name), "status": {"conditions": [{"type": "Ready", "status": "True"}]}}));
        }
        host.put(json!({"apiVersion": dns, "kind": "ServiceDNSRecord", "metadata": web, "spec": {"domainRef": "d"},
            "status": {"dns": [us], "pools": [us, eu]}}));
        host.put(json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy", "metadata": web,
            "spec": {"targetRefs": [{"kind": "ServiceDNSRecord", "name": "web"}], "ofNewerRelease": 1,
                "healthCheck": {"protocol": "HTTP"}, "failover": {"tiers": [{"clusters": ["eu"]}]}},
            "status": {"records": [{"kind": "ServiceDNSRecord", "name": "web", "addresses": [
                {"address": "192.0.2.1", "verdict": "Passing"}, {"address": "192.0.2.2", "verdict": "Failing"}]}]}}));
        host.fail("/drains", Fault::Status(403));

        let read = list_host(&host.client(), &system, None).await.expect("a readable host");
        let [note] = &read.findings[..] else { panic!("{:?}", read.findings) };
        assert!(note.severity == Severity::Info && note.message.contains("list Drain objects"), "{note:?}");
        let mut engine = Engine::new(Setup { options, ..Setup::default() });
        engine.step(&read.observations, None);
        let report = engine.inspect().report_policy(&NamespacedName::new("a", "web")).expect("a policy");
        let view = &report.status.records[0].view;
        assert_eq!((view.addresses.len(), &view.active_pools), (2, &["us".into()].into()));
    }
}
