//! Compatibility wrappers that keep the previous release's constructors of the runtime's sources.
//!
//! A function described as "like" another does the same work, but has the signature of the previous release.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use mcdns_answer::clients::GeoTable;
use mcdns_config::{Settings, SkyDnsSettings};
use mcdns_model::{
    check::Finding,
    compat::{Object, ObjectKey},
};
use mcdns_runtime::{OpenState, SourceEvent};

use super::{findings, kubernetes::Batch, to_internal_objects};
use crate::{
    inputs::{
        ClientSource, DirectorySource, HostNames, HostsSource, KubernetesSource, NacosSource, OpenError,
        ResolverSource, SkyDnsSource, StaticRecords, WebhookSource, ZoneSource,
    },
    internal,
    kubernetes::Report,
    master_file::{LastGood, Signing},
};

/// Objects from the state directory. A source keeps them until it observes their deletion.
pub type RecoveredObjects = Vec<(ObjectKey, Arc<Object>)>;

fn released<S>((source, first): (S, mcdns_runtime::internal::SourceEvent)) -> (S, SourceEvent) {
    (source, first.into())
}

fn last_good(state: Option<&OpenState>) -> LastGood {
    state.map_or_else(LastGood::default, |(state, recovered)| LastGood::from_notes(state, &recovered.notes))
}

impl ClientSource {
    /// Like [`ClientSource::launch`].
    pub fn open(settings: &Settings) -> (Self, SourceEvent) {
        released(Self::launch(settings))
    }
}

impl DirectorySource {
    /// Like [`DirectorySource::launch`].
    pub fn open(
        path: &Path,
        settings: &Settings,
        recovered: RecoveredObjects,
    ) -> Result<(Self, SourceEvent), OpenError> {
        Self::launch(path, settings, to_internal_objects(recovered)).map(released)
    }
}

impl HostsSource {
    /// Like [`HostsSource::launch`].
    pub fn open(file: &Path, recovered: RecoveredObjects) -> Result<(Self, SourceEvent), OpenError> {
        Self::launch(file, to_internal_objects(recovered)).map(released)
    }
}

impl KubernetesSource {
    /// Like [`KubernetesSource::launch`].
    pub fn open(
        client: kube::Client,
        karmada: Option<kube::Client>,
        settings: &Settings,
        recovered: RecoveredObjects,
        listener: impl Fn(Option<Batch>, &Report) + Send + Sync + 'static,
    ) -> (Self, SourceEvent) {
        released(Self::launch(client, karmada, settings, to_internal_objects(recovered), None, move |batch, report| {
            listener(batch.map(super::kubernetes::released), report);
        }))
    }
}

impl NacosSource {
    /// Like [`NacosSource::launch`].
    pub fn open(settings: &Settings, recovered: RecoveredObjects) -> Option<(Self, SourceEvent)> {
        Self::launch(settings, to_internal_objects(recovered)).map(released)
    }

    /// Like [`NacosSource::is_source_of`].
    pub fn owns(key: &ObjectKey) -> bool {
        Self::is_source_of(&key.into())
    }
}

impl ResolverSource {
    /// Like [`ResolverSource::launch`].
    pub fn start(recovered: RecoveredObjects) -> (Self, HostNames) {
        Self::launch(to_internal_objects(recovered))
    }
}

impl SkyDnsSource {
    /// Like [`SkyDnsSource::launch`].
    pub fn open(settings: &SkyDnsSettings) -> Result<Option<(Self, SourceEvent)>, OpenError> {
        Ok(Self::launch(settings)?.map(released))
    }
}

impl StaticRecords {
    /// Like [`StaticRecords::launch`].
    pub fn open(settings: &Settings, state: Option<&OpenState>) -> (Self, SourceEvent) {
        released(Self::with_last_good(settings, last_good(state)))
    }

    /// Like [`StaticRecords::diagnostics`].
    pub fn findings(&self) -> Vec<Finding> {
        findings(self.diagnostics())
    }
}

impl ZoneSource {
    /// Like [`ZoneSource::launch`].
    pub fn open(paths: &[PathBuf], state: Option<&OpenState>) -> Result<(Self, SourceEvent), OpenError> {
        Self::with_last_good(paths, Signing::new(), last_good(state)).map(released)
    }

    /// Like [`ZoneSource::diagnostics`].
    pub fn findings(&self) -> Vec<Finding> {
        findings(self.diagnostics())
    }
}

impl WebhookSource {
    /// Like [`WebhookSource::is_source_of`].
    pub fn owns(key: &ObjectKey) -> bool {
        Self::is_source_of(&key.into())
    }
}

/// Compiles a MaxMind database with coordinates, such as `GeoLite2-City.mmdb`.
pub fn read_geoip(path: &Path) -> Result<GeoTable, Box<Finding>> {
    internal::read_geoip(path).map_err(|diagnostic| Box::new(diagnostic.finding))
}
