//! The Kubernetes requests of `mcdns link` and `mcdns unlink` in one site's host cluster.

use std::collections::BTreeMap;

use kube::{
    Api, Client, ResourceExt,
    api::{DeleteParams, DynamicObject, ListParams, Patch, PatchParams},
};
use mcdns_config::InstalledSite;
use mcdns_crds::{
    resources::{NAMESPACES, RESOURCE_QUOTAS, SITES},
    site,
    token::SERVICE_ACCOUNT_ANNOTATION,
};
use mcdns_model::{check::HasHelp as _, help};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Installation, LinkError, Site, SiteObjects,
    objects::{OWNER_ANNOTATION, Objects, REPORT_COUNT},
    refuse,
};
use crate::{
    cordon,
    join::{
        ControlError, MemberEndpoint, Place, Planned, api,
        objects::{cluster_wide, identity, namespaced},
        settings_maps, settings_text,
    },
    objects::{Object, view},
};

/// The field manager of everything that a link writes.
const MANAGER: &str = "mcdns-link";
/// Annotation of the settings `ConfigMap`: the site name to use if the settings have no `site.name`.
const NAME_ANNOTATION: &str = "mcdns.io/site-name";

/// The status of a `ResourceQuota`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct QuotaStatus {
    used: BTreeMap<String, String>,
}

/// The host cluster of a site, as the operator reaches it.
#[derive(Clone)]
pub struct Host {
    /// The kubeconfig context.
    pub context: String,
    /// A client for that context.
    pub client: Client,
    /// The system namespace.
    pub namespace: String,
}

impl Host {
    /// Reads the UID of `kube-system`, which identifies the cluster.
    pub async fn identity(&self) -> Result<String, LinkError> {
        identity(&self.client, Place::Host).await.map_err(|error| self.in_context(error))
    }

    /// Reads the names of all namespaces.
    pub async fn namespaces(&self) -> Result<Vec<String>, LinkError> {
        let namespaces = cluster_wide(&self.client, NAMESPACES);
        let list = namespaces.list(&ListParams::default()).await.map_err(self.failed("list the namespaces"))?;
        Ok(list.iter().map(ResourceExt::name_any).collect())
    }

    /// Reads the Sites.
    pub async fn sites(&self) -> Result<SiteObjects, LinkError> {
        let list = match self.site_api().list(&ListParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 404 => {
                let help = "install the chart there, or apply its CRDs: kubectl apply --server-side --force-conflicts \
                            --filename deploy/crds";
                return refuse(format!("context {} has no CRD sites.mcdns.io", self.context), help);
            }
            other => other.map_err(self.failed("list the Sites"))?,
        };
        let parse = |object: DynamicObject| match serde_json::from_value(json!(object)) {
            Ok(site) => Ok((object.name_any(), site)),
            Err(error) => {
                let problem = format!("Site {} in context {} is invalid: {error}", object.name_any(), self.context);
                refuse(problem, "correct or delete it")
            }
        };
        list.items.into_iter().map(parse).collect()
    }

    /// Reads the mcdns installation in this cluster. Pass the API `endpoint` for a server site, and `None` for an agent
    /// site. Fails if the installed `site.role` does not match.
    pub async fn installation(&self, endpoint: Option<MemberEndpoint>) -> Result<Installation, LinkError> {
        let Self { context, client, namespace } = self;
        let sites = self.sites().await?;
        let (name, site, map) = self.settings().await?;
        if site.is_agent == endpoint.is_some() {
            let (role, preposition) = if site.is_agent { ("an agent", "with") } else { ("a server", "without") };
            let help = format!("name it {preposition} --agent, or change its site.role");
            return refuse(format!("context {context} is installed as {role}"), help);
        }
        let clusters = cordon::clusters(client, namespace).list(&ListParams::default()).await;
        let clusters = clusters.map_err(self.failed("list the KubeFedClusters"))?;
        let account = map.annotations().get(SERVICE_ACCOUNT_ANNOTATION).cloned().unwrap_or_else(|| map.name_any());
        Ok(Installation {
            name,
            context: context.clone(),
            identity: self.identity().await?,
            endpoint,
            joins: site.joins,
            lease: site.lease,
            pods: (map.namespace().unwrap_or_default(), account),
            clusters: clusters.iter().map(ResourceExt::name_any).collect(),
            sites,
        })
    }

    /// Reads `site.name` of the installation.
    pub async fn site_name(&self) -> Result<String, LinkError> {
        Ok(self.settings().await?.0)
    }

    /// Reads the name of the installation's SiteReport, which is also the name of its leader Lease.
    pub async fn report_name(&self) -> Result<String, LinkError> {
        Ok(self.settings().await?.1.lease)
    }

    /// Recreates those Sites that were deleted.
    pub async fn restore(&self, sites: &SiteObjects) -> Result<(), LinkError> {
        for (name, site) in sites.iter().filter(|(_, site)| site.is_deleted) {
            // Use a separate field manager. Otherwise the next server-side apply of `mcdns link` would remove the
            // restored annotation that lists unlinked sites.
            let (object, params) =
                (Objects { system: &self.namespace, name }.site(site), PatchParams::apply("mcdns-restore"));
            let applied = self.site_api().patch(name, &params, &Patch::Apply(object.value())).await;
            applied.map_err(self.failed(format!("restore {object}")))?;
        }
        Ok(())
    }

    /// Reads the name and the settings of the installation, and the `ConfigMap` that holds them.
    async fn settings(&self) -> Result<(String, InstalledSite, DynamicObject), LinkError> {
        let Self { context, client, namespace } = self;
        let mut found = Vec::new();
        for map in settings_maps(client, namespace).await.map_err(|error| self.in_context(error))? {
            let Some(text) = &settings_text(&map) else { continue };
            match mcdns_config::installed_site(text, "settings.yaml") {
                Ok(site) if site.system_namespace == *namespace => {
                    let name = site.name.as_ref().or(map.annotations().get(NAME_ANNOTATION)).cloned();
                    found.extend(name.map(|name| (name, site, map)));
                }
                Ok(_) => {}
                Err(error) => {
                    let problem = format!("ConfigMap {} in context {context} is invalid:\n{error}", map.name_any());
                    return refuse(problem, "correct the settings of that release");
                }
            }
        }
        if found.len() != 1 {
            let number = if found.is_empty() { "no" } else { "more than one" };
            let help = "install or upgrade one release there with --set site.name=NAME, or name the system namespace \
                        of all sites with --kubefed-namespace";
            return refuse(
                format!("context {context} has {number} installation with a site name in {namespace}"),
                help,
            );
        }
        Ok(found.remove(0))
    }

    /// Sets `spec.coordinatorTerm` of a Site. The server with the highest value coordinates the linked sites.
    pub async fn set_coordinator(&self, name: &str, term: u64) -> Result<(), LinkError> {
        self.patch_site(name, json!({"spec": {"coordinatorTerm": term}})).await
    }

    /// Records that the site `name` is unlinked, in an annotation of this host's `own` Site. `epoch` is the number that
    /// identifies the ended link.
    pub async fn note_unlink(&self, own: &Site, name: &str, epoch: u64) -> Result<(), LinkError> {
        let annotations = json!({(site::UNLINKED_ANNOTATION): own.unlinked_with(name, epoch)});
        self.patch_site(&own.metadata.name, json!({"metadata": {"annotations": annotations}})).await
    }

    async fn patch_site(&self, name: &str, patch: Value) -> Result<(), LinkError> {
        let patch = Patch::Merge(patch);
        let patched = self.site_api().patch(name, &PatchParams::default(), &patch).await;
        patched.map(drop).map_err(self.failed(format!("update Site {name}")))
    }

    /// Whether the object exists, belongs to the link, and is not being deleted.
    pub async fn has(&self, object: &Planned) -> Result<bool, LinkError> {
        let found = self.get(object).await?;
        Ok(found.is_some_and(|found| belongs_to_link(&found, object) && found.metadata.deletion_timestamp.is_none()))
    }

    /// Deletes an object if the host [has](Self::has) it, and returns whether it did.
    pub async fn delete(&self, object: &Planned) -> Result<bool, LinkError> {
        if !self.has(object).await? {
            return Ok(false);
        }
        match api(&self.client, object).delete(object.name(), &DeleteParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
            other => other.map(|_| true).map_err(self.failed(format!("delete {object}"))),
        }
    }

    /// Fails if the name of an object is taken by something else, or by an object that is being deleted.
    pub(super) async fn check_available(&self, object: &Planned) -> Result<(), LinkError> {
        let (problem, help) = match self.get(object).await? {
            Some(found) if found.metadata.deletion_timestamp.is_some() => {
                ("is being deleted", "try again when it is gone")
            }
            Some(found) if !belongs_to_link(&found, object) => {
                ("does not belong to this link", "delete it, or choose another site.name")
            }
            _ => return Ok(()),
        };
        refuse(format!("{object} in context {} {problem}", self.context), help)
    }

    pub(super) async fn get(&self, object: &Planned) -> Result<Option<DynamicObject>, LinkError> {
        api(&self.client, object).get_opt(object.name()).await.map_err(self.failed(format!("read {object}")))
    }

    pub(super) async fn apply(&self, object: &Planned) -> Result<(), LinkError> {
        let (objects, params) = (api(&self.client, object), PatchParams::apply(MANAGER).force());
        let failed = || self.failed(format!("apply {object}"));
        let applied = objects.patch(object.name(), &params, &Patch::Apply(object.value())).await.map_err(failed())?;
        let applied: Object<Value, QuotaStatus> = view(&applied.data);
        // The API server refuses SiteReports until the quota has a usage count. If the CRD is less than 30 s old, the
        // quota controller may take five minutes to add that count, so initialize it here.
        if object.resource == RESOURCE_QUOTAS && !applied.status.used.contains_key(REPORT_COUNT) {
            let patch = Patch::Merge(json!({"status": {"used": {(REPORT_COUNT): "0"}}}));
            match objects.patch_status(object.name(), &PatchParams::default(), &patch).await {
                // Without this permission, reports only have to wait for the quota controller.
                Err(kube::Error::Api(status)) if status.code == 403 => {}
                other => drop(other.map_err(failed())?),
            }
        }
        // Server-side apply keeps fields that other managers set, for example with kubectl. Remove those from a Site's
        // spec.
        let fields = applied.spec.as_object().filter(|_| object.kind() == site::KIND).into_iter().flatten();
        for (field, _) in fields.filter(|(field, _)| object.spec.get(field).is_none()) {
            let patch = Patch::Merge(json!({"spec": {field: null}}));
            objects.patch(object.name(), &PatchParams::default(), &patch).await.map_err(failed())?;
        }
        Ok(())
    }

    pub(super) fn failed(&self, what: impl Into<String>) -> impl FnOnce(kube::Error) -> LinkError {
        move |error| LinkError::Api { what: what.into(), context: self.context.clone(), source: Box::new(error.into()) }
    }

    /// Converts an error of the code that is shared with `join`.
    pub(super) fn in_context(&self, error: ControlError) -> LinkError {
        let context = self.context.clone();
        match error {
            ControlError::Api { what, source, .. } => LinkError::Api { what, context, source },
            other => {
                let help =
                    other.helps().into_iter().next().unwrap_or_else(|| help!("check the API server of {context}"));
                LinkError::Refused { problem: other.to_string(), help }
            }
        }
    }

    fn site_api(&self) -> Api<DynamicObject> {
        namespaced(&self.client, SITES, &self.namespace)
    }
}

fn belongs_to_link(found: &DynamicObject, wanted: &Planned) -> bool {
    let owner = wanted.metadata.annotations.get(OWNER_ANNOTATION);
    wanted.kind() == site::KIND || found.annotations().get(OWNER_ANNOTATION) == owner
}
