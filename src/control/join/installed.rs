//! Reads from the host cluster which discovery sources (such as Gateway API) are enabled, so that `mcdns join` can
//! grant read access to their resources in a member, and which servers get a token from a file.

use std::collections::BTreeSet;

use http::Uri;
use k8s_openapi::api::rbac::v1::Subject;
use kube::{
    Api, Client, ResourceExt,
    api::{DynamicObject, ListParams},
};
use mcdns_config::{Settings, TokenFile};
use mcdns_crds::resources::{CONFIG_MAPS, ROLE_BINDINGS};
use mcdns_model::{collections::CollectBTree as _, discovery::DiscoveryOptions};
use serde::Deserialize;

use super::{ControlError, JoinRequest, Place, access::SOURCES_ANNOTATION, objects::namespaced};
use crate::{
    cordon,
    objects::{Data, view},
};

/// Selects the objects of the chart, and of the Kustomize base.
const INSTALLED: &str = "app.kubernetes.io/part-of=mcdns";

/// The subjects of a `RoleBinding`.
#[derive(Default, Deserialize)]
struct Binding {
    subjects: Vec<Subject>,
}

/// Returns the discovery settings of each mcdns installation that uses this system namespace.
///
/// The settings are in a `ConfigMap` in that namespace, or in the namespace of a `ServiceAccount` that the chart has
/// bound there. Other namespaces are not searched, so that their users cannot choose the rights of members.
///
/// # Errors
///
/// The host does not answer, or a settings file does not say which sources it enables.
pub async fn installed_options(host: &Client, system_namespace: &str) -> Result<Vec<DiscoveryOptions>, ControlError> {
    let mut all = Vec::new();
    for map in settings_maps(host, system_namespace).await? {
        let Some(text) = &settings_text(&map) else { continue };
        let what = format!("ConfigMap {}/{}", map.namespace().unwrap_or_default(), map.name_any());
        all.push(mcdns_config::discovery_options_in(text, "settings.yaml").map_err(|error| {
            let reason = format!("its sources cannot be read; name them with --sources\n{error}");
            ControlError::Shape { what, reason }
        })?);
    }
    Ok(all)
}

/// Fails if an installation has no token file for `server`. The member would be lost as soon as its token is removed.
pub(super) async fn require_token_file(
    host: &Client,
    system_namespace: &str,
    server: &str,
) -> Result<(), ControlError> {
    let address = server.parse::<Uri>().unwrap_or_default();
    for map in settings_maps(host, system_namespace).await? {
        let Some(text) = &settings_text(&map) else { continue };
        let Ok(settings) = Settings::installed(text, "settings.yaml", []) else { continue };
        let is_listed = |entry: &TokenFile| entry.admits(address.host().unwrap_or_default(), address.port_u16());
        if !settings.token_files().iter().any(is_listed) {
            return Err(ControlError::NoTokenFile {
                settings: format!("ConfigMap {}/{}", map.namespace().unwrap_or_default(), map.name_any()),
                server: server.to_string(),
            });
        }
    }
    Ok(())
}

/// Returns each `ConfigMap` of the installations that use this system namespace.
pub async fn settings_maps(host: &Client, system_namespace: &str) -> Result<Vec<DynamicObject>, ControlError> {
    let bindings = namespaced(host, ROLE_BINDINGS, system_namespace);
    let bindings = list(&bindings, "RoleBindings").await?;
    let subjects = bindings.iter().flat_map(|binding| view::<Binding>(&binding.data).subjects);
    let namespaces: BTreeSet<_> =
        subjects.filter_map(|subject| subject.namespace).chain([system_namespace.to_owned()]).collect_btree();
    let mut all = Vec::new();
    for namespace in namespaces {
        all.extend(list(&namespaced(host, CONFIG_MAPS, &namespace), "ConfigMaps").await?);
    }
    Ok(all)
}

/// Returns the settings in one of the [`settings_maps`].
pub fn settings_text(map: &DynamicObject) -> Option<String> {
    view::<Data>(&map.data).data.remove("settings.yaml")
}

/// Returns the sources that an earlier join granted rights for.
///
/// # Errors
///
/// The host does not answer, or refuses.
pub async fn granted_sources(host: &Client, request: &JoinRequest) -> Result<Vec<String>, ControlError> {
    let cluster = cordon::clusters(host, &request.namespace).get_opt(request.member.as_str()).await;
    let cluster = cluster.map_err(ControlError::api(format!("read KubeFedCluster {}", request.member), Place::Host))?;
    let sources = cluster.iter().filter_map(|cluster| cluster.annotations().get(SOURCES_ANNOTATION));
    Ok(sources.flat_map(|sources| sources.split(',')).map(str::to_owned).collect())
}

/// Lists the objects with the label of mcdns. A 403 counts as an empty list, so that it does not prevent the join.
async fn list(objects: &Api<DynamicObject>, what: &str) -> Result<Vec<DynamicObject>, ControlError> {
    match objects.list(&ListParams::default().labels(INSTALLED)).await {
        Ok(list) => Ok(list.items),
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(Vec::new()),
        Err(error) => Err(ControlError::api(format!("list the {what} of mcdns"), Place::Host)(error)),
    }
}
