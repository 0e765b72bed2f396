//! Parses the backends of an Ingress, in any API version.

mod actions;

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    collections::{CollectBTree as _, SortedMap},
    discovery::{HostBackends, normal_host},
};
use serde::Deserialize;
use serde_json::{Value, value::RawValue};

use super::{
    acme::is_challenge_path,
    field::{FieldError, Node},
};

#[derive(Deserialize)]
struct Ingress<'a> {
    #[serde(borrow)]
    metadata: Option<Metadata<'a>>,
    spec: Option<Spec>,
}

#[derive(Deserialize)]
struct Metadata<'a> {
    #[serde(borrow)]
    annotations: Option<SortedMap<String, &'a RawValue>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    #[serde(alias = "backend")]
    default_backend: Option<Backend>,
    rules: Option<Vec<Rule>>,
}

#[derive(Deserialize)]
struct Rule {
    host: Option<String>,
    http: Option<Http>,
}

#[derive(Deserialize)]
struct Http {
    paths: Option<Vec<Route>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Route {
    path: Option<String>,
    path_type: Option<String>,
    backend: Option<Backend>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Backend {
    service: Option<Service>,
    service_name: Option<Arc<str>>,
    service_port: Option<Value>,
}

#[derive(Deserialize)]
struct Service {
    name: Option<Arc<str>>,
    port: Option<Value>,
}

impl Backend {
    /// Returns the Services that this backend forwards to. The backend may instead name one of `actions`, which are
    /// defined in AWS ALB annotations. Returns `None` for a redirect to the same host, whose requests other rules
    /// serve.
    fn resolve(self, actions: &SortedMap<&str, Option<HostBackends>>) -> Option<HostBackends> {
        let Service { name, port } =
            self.service.unwrap_or(Service { name: self.service_name, port: self.service_port });
        let may_be_action = port.is_none_or(|port| port.get("name").unwrap_or(&port) == "use-annotation");
        if let Some(action) = name.as_deref().filter(|_| may_be_action).and_then(|name| actions.get(name)) {
            return action.clone();
        }
        // A `resource` backend, such as a storage bucket, has no endpoints to count.
        Some(HostBackends {
            allows_unready: name.is_none(),
            services: name.into_iter().collect_btree(),
            ..HostBackends::default()
        })
    }
}

/// Returns the backends of each host. The key `""` holds the default backend and the rules without a host. The default
/// backend is also added to each host that has no catch-all path. The paths of ACME challenges have no backends.
pub(super) fn backends(
    body: Node<'_>,
    warnings: &mut Vec<FieldError>,
) -> Result<SortedMap<String, HostBackends>, FieldError> {
    let Ingress { metadata, spec } = body.read("")?;
    let annotations = metadata.and_then(|metadata| metadata.annotations).unwrap_or_default();
    let (spec, actions) = (spec.unwrap_or_default(), actions::parse(&annotations, warnings));
    let mut hosts: SortedMap<String, HostBackends> = SortedMap::new();
    let mut add = |host: &str, more: &HostBackends| {
        let backends = hosts.entry(normal_host(host)).or_default();
        backends.allows_unready |= more.allows_unready;
        backends.services.extend(more.services.iter().cloned());
    };
    let mut has_catch_all: BTreeMap<String, bool> = BTreeMap::new();
    let mut challenged = Vec::new();
    for Rule { host, http } in spec.rules.unwrap_or_default() {
        let host = host.unwrap_or_default();
        for Route { path, path_type, backend } in http.and_then(|http| http.paths).unwrap_or_default() {
            if path.as_deref().is_some_and(is_challenge_path) {
                challenged.push(normal_host(&host));
                continue;
            }
            let Some(backend) = backend.and_then(|backend| backend.resolve(&actions)) else { continue };
            let is_root = matches!(path.as_deref(), None | Some("" | "/" | "/*" | "/.*" | "/(.*)"));
            *has_catch_all.entry(host.clone()).or_default() |= is_root && path_type.as_deref() != Some("Exact");
            add(&host, &backend);
        }
    }
    if let Some(default) = spec.default_backend.and_then(|backend| backend.resolve(&actions)) {
        has_catch_all.insert(String::new(), false);
        for (host, _) in has_catch_all.iter().filter(|(_, has_catch_all)| !**has_catch_all) {
            add(host, &default);
        }
    }
    // The backends that can be counted decide, if there are any.
    for backends in hosts.values_mut() {
        backends.allows_unready &= backends.services.is_empty();
    }
    for host in challenged {
        hosts.entry(host).or_insert_with(|| HostBackends { is_challenge: true, ..HostBackends::default() });
    }
    Ok(hosts)
}
