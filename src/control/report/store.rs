//! The objects of one report in one API server.

use std::{collections::BTreeMap, time::Duration};

use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, GroupVersionKind, ListParams},
};
use mcdns_api::report::{API_VERSION, KIND, PLURAL, SiteReportSpec};
use mcdns_report::{Objects, TooLarge, is_report_object};
use serde_json::json;
use thiserror::Error;
use tokio::time::timeout;

use crate::named::NamedObject;

#[derive(Debug, Error)]
pub(crate) enum WriteError {
    #[error("others have changed it")]
    Changed,
    #[error("the API server does not answer")]
    Timeout,
    #[error(transparent)]
    List(kube::Error),
    #[error(transparent)]
    Write(kube::Error),
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
}

/// Reads and writes the objects of a report.
pub(crate) struct Store {
    api: Api<DynamicObject>,
    name: String,
    /// The time limit of one request.
    limit: Duration,
    /// The resource version of each object. Every write names it, so a deposed leader overwrites nothing.
    versions: BTreeMap<String, Option<String>>,
}

impl Store {
    pub(crate) fn new(client: Client, namespace: &str, name: &str, limit: Duration) -> Self {
        let api = Api::namespaced_with(client, namespace, &resource());
        Self { api, name: name.to_owned(), limit, versions: BTreeMap::new() }
    }

    pub(crate) async fn list(&mut self) -> Result<Objects, WriteError> {
        let list = timeout(self.limit, self.api.list(&ListParams::default())).await.map_err(|_| WriteError::Timeout)?;
        let mut objects = Objects::new();
        self.versions.clear();
        for DynamicObject { metadata, mut data, .. } in list.map_err(WriteError::List)?.items {
            let Some(name) = metadata.name.filter(|name| is_report_object(&self.name, name)) else { continue };
            self.versions.insert(name.clone(), metadata.resource_version);
            objects.insert(name, SiteReportSpec::parse(data["spec"].take()));
        }
        Ok(objects)
    }

    /// Fails unless the objects are as they were last read or written.
    pub(crate) async fn verify(&self) -> Result<(), WriteError> {
        let list = timeout(self.limit, self.api.list_metadata(&ListParams::default())).await;
        let items = list.map_err(|_| WriteError::Timeout)?.map_err(WriteError::List)?.items.into_iter();
        let found = items.filter_map(|item| Some((item.metadata.name?, item.metadata.resource_version)));
        let found: BTreeMap<_, _> = found.filter(|(name, _)| is_report_object(&self.name, name)).collect();
        if found == self.versions { Ok(()) } else { Err(WriteError::Changed) }
    }

    pub(crate) async fn write(&mut self, name: String, spec: &SiteReportSpec) -> Result<(), WriteError> {
        let mut object = DynamicObject::new(&name, &resource()).data(json!({"spec": spec}));
        object.metadata.resource_version = self.versions.get(&name).cloned().flatten();
        let exists = object.metadata.resource_version.is_some();
        let named = NamedObject { api: self.api.clone(), name };
        let written = match timeout(self.limit, named.write_and_read(object)).await.map_err(|_| WriteError::Timeout)? {
            Err(kube::Error::Api(status)) if status.code == 409 || status.code == 404 && exists => {
                return Err(WriteError::Changed);
            }
            written => written.map_err(WriteError::Write)?,
        };
        self.versions.insert(named.name, written.metadata.resource_version);
        Ok(())
    }
}

fn resource() -> ApiResource {
    let (group, version) = API_VERSION.split_once('/').unwrap_or_default();
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, KIND), PLURAL)
}
