//! Lists and writes the SiteReport objects that make up one site's report, in one namespace of one API server.

use std::time::Duration;

use futures::future::try_join_all;
use kube::{
    Api, Client,
    api::{DynamicObject, ListParams},
};
use mcdns_crds::{report::SiteReportSpec, resources::REPORTS};
use mcdns_model::collections::SortedMap;
use mcdns_sites::report::{Objects, TooLarge, is_report_object};
use serde_json::json;
use thiserror::Error;
use tokio::time::timeout;

use crate::{
    ApiError,
    host::{ApiPath, Host},
    join::objects::namespaced,
    objects::{Object, view},
};

#[derive(Debug, Error)]
pub(crate) enum WriteError {
    #[error("others have changed it")]
    Changed,
    #[error("the API server does not answer")]
    Timeout,
    #[error(transparent)]
    List(kube::Error),
    #[error(transparent)]
    Write(ApiError),
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
}

impl WriteError {
    /// How long the API server asks to wait, if it does.
    pub(crate) fn retry_after(&self) -> Option<Duration> {
        if let Self::Write(error) = self { error.retry_after() } else { None }
    }
}

/// Reads and writes the objects of a report.
pub(crate) struct Store {
    api: Api<DynamicObject>,
    host: Host,
    namespace: String,
    name: String,
    /// Timeout of one request.
    limit: Duration,
    /// The resource version of each object. Updates are conditional on it, so a former leader overwrites nothing.
    versions: SortedMap<String, Option<String>>,
}

impl Store {
    pub(crate) fn new(client: Client, namespace: &str, name: &str, limit: Duration) -> Self {
        let api = namespaced(&client, REPORTS, namespace);
        Self {
            api,
            host: Host::new(client),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            limit,
            versions: SortedMap::new(),
        }
    }

    pub(crate) async fn list(&mut self) -> Result<Objects, WriteError> {
        let list = timeout(self.limit, self.api.list(&ListParams::default())).await.map_err(|_| WriteError::Timeout)?;
        let mut objects = Objects::new();
        self.versions.clear();
        for DynamicObject { metadata, data, .. } in list.map_err(WriteError::List)?.items {
            let Some(name) = metadata.name.filter(|name| is_report_object(&self.name, name)) else { continue };
            self.versions.insert(name.clone(), metadata.resource_version);
            objects.insert(name, view::<Object<SiteReportSpec>>(&data).spec);
        }
        Ok(objects)
    }

    /// Fails unless the objects are as they were last read or written.
    pub(crate) async fn verify(&self) -> Result<(), WriteError> {
        let list = timeout(self.limit, self.api.list_metadata(&ListParams::default())).await;
        let items = list.map_err(|_| WriteError::Timeout)?.map_err(WriteError::List)?.items.into_iter();
        let found = items.filter_map(|item| Some((item.metadata.name?, item.metadata.resource_version)));
        let found: SortedMap<_, _> = found.filter(|(name, _)| is_report_object(&self.name, name)).collect();
        if found == self.versions { Ok(()) } else { Err(WriteError::Changed) }
    }

    /// Writes the objects concurrently. After an error, the caller must call [`Store::list`] again.
    pub(crate) async fn write(&mut self, objects: &[(String, SiteReportSpec)]) -> Result<(), WriteError> {
        let versions = try_join_all(objects.iter().map(|(name, spec)| self.send(name, spec))).await?;
        self.versions.extend(objects.iter().map(|(name, _)| name.clone()).zip(versions));
        Ok(())
    }

    /// Writes an object, and returns its new resource version.
    async fn send(&self, name: &str, spec: &SiteReportSpec) -> Result<Option<String>, WriteError> {
        let version = self.versions.get(name).and_then(Option::as_ref);
        let object = |metadata| json!({"apiVersion": REPORTS.api_version, "kind": REPORTS.kind, "metadata": metadata, "spec": spec});
        let api_path = ApiPath::object(REPORTS, &self.namespace, name);
        let written = if let Some(version) = version {
            // `managedFields: [{}]` clears that field, which halves the metadata in every response and watch event.
            let metadata = json!({"name": name, "resourceVersion": version, "managedFields": [{}]});
            self.host.replace(api_path, &object(metadata), self.limit).await
        } else {
            self.host.create(api_path, &object(json!({"name": name})), self.limit).await
        };
        match written {
            Ok(object) => Ok(view::<Object>(&object).metadata.resource_version),
            Err(ApiError::Conflict { .. }) => Err(WriteError::Changed),
            Err(ApiError::NotFound | ApiError::KindMissing { .. }) if version.is_some() => Err(WriteError::Changed),
            Err(ApiError::TimedOut { .. }) => Err(WriteError::Timeout),
            Err(error) => Err(WriteError::Write(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use support::api_server::ApiServer;

    use super::*;

    #[tokio::test]
    async fn a_write_is_one_request_and_overwrites_no_other_writer() {
        let host = ApiServer::host();
        let [mut old, mut new] = [(); 2].map(|()| Store::new(host.client(), "system", "r", Duration::from_mins(1)));
        let shards = |sequence: u8| {
            ["r.0a", "r.1a"].map(|name| (name.to_owned(), SiteReportSpec::parse(json!({"sequence": sequence}))))
        };
        for sequence in [1, 2] {
            old.write(&shards(sequence)).await.expect("no other writer");
        }
        assert_eq!(host.requests("/sitereports"), 4);
        assert_eq!(new.list().await.expect("a list"), shards(2).into());
        new.write(&shards(3)).await.expect("current versions");
        assert!(matches!(old.write(&shards(4)).await, Err(WriteError::Changed)));
        new.verify().await.expect("no change");
    }

    #[tokio::test]
    async fn a_response_does_not_repeat_the_data() {
        let (host, api_path) = (Host::new(ApiServer::host().client()), ApiPath::object(REPORTS, "system", "r"));
        let object = json!({"metadata": {"name": "r"}, "spec": {"data": "A".repeat(10_000)}});
        let response = host.create(api_path, &object, Duration::from_mins(1)).await.expect("a new object");
        assert!(response.to_string().len() < 500, "{response}");
    }
}
