//! Reads, watches and conditionally updates one named Kubernetes object, such as a `ConfigMap` that replicas share.
//! Also reports the errors of background tasks.

use std::{fmt::Debug, time::Duration};

use futures::StreamExt as _;
use kube::{
    Api, Resource,
    api::{ListParams, PostParams, WatchEvent, WatchParams},
};
use mcdns_model::check::Finding;
use mcdns_runtime::{RuntimeHandle, SourceId, SourceStatus};
use serde::{Serialize, de::DeserializeOwned};

use crate::MANAGER;

/// How long a watch lasts.
const WATCH_SECONDS: u32 = 60;

/// Access to the object with one name.
#[derive(Debug)]
pub struct NamedObject<K> {
    /// Its kind and namespace.
    pub api: Api<K>,
    /// Its name.
    pub name: String,
}

impl<K: Resource + Clone + Debug + Serialize + DeserializeOwned> NamedObject<K> {
    /// Returns the object, and the resource version to watch from. Uses a list request, which returns a version even if
    /// the object does not exist.
    pub async fn read(&self) -> kube::Result<(Option<K>, String)> {
        let list = self.api.list(&ListParams::default().fields(&self.selector())).await?;
        let object = list.items.into_iter().find(|object| object.meta().name.as_ref() == Some(&self.name));
        Ok((object, list.metadata.resource_version.unwrap_or_default()))
    }

    /// Replaces exactly the version that `object` was read at, or creates it if it has none. A conflict has status 409.
    pub async fn write(&self, mut object: K) -> kube::Result<()> {
        object.meta_mut().name = Some(self.name.clone());
        let params = PostParams { field_manager: Some(MANAGER.to_owned()), ..PostParams::default() };
        match object.meta().resource_version {
            Some(_) => self.api.replace(&self.name, &params, &object).await.map(drop),
            None => self.api.create(&params, &object).await.map(drop),
        }
    }

    /// Waits for a change after `version`, or until the watch ends. Returns false if it failed.
    pub async fn changed(&self, version: &str) -> bool {
        let params = WatchParams::default().fields(&self.selector()).timeout(WATCH_SECONDS).disable_bookmarks();
        let event = async {
            let Ok(events) = self.api.watch(&params, version).await else { return false };
            !matches!(std::pin::pin!(events).next().await, Some(Err(_) | Ok(WatchEvent::Error(_))))
        };
        tokio::time::timeout(Duration::from_secs(u64::from(WATCH_SECONDS) + 10), event).await.unwrap_or(true)
    }

    fn selector(&self) -> String {
        format!("metadata.name={}", self.name)
    }
}

/// An error of a background task. It is logged once, and listed in `/readyz` while it lasts.
pub(crate) struct Problem {
    source: SourceId,
    message: Option<String>,
}

impl Problem {
    pub(crate) fn new(source: SourceId) -> Self {
        Self { source, message: None }
    }

    pub(crate) fn set(&mut self, runtime: &RuntimeHandle, message: Option<String>) {
        if message != self.message {
            if let Some(message) = &message {
                tracing::warn!("{message}");
            }
            runtime.report_status(self.source, SourceStatus::with_findings(message.as_ref().map(Finding::stale)));
            self.message = message;
        }
    }
}
