//! Adds the sources of the settings to a server.

use std::{collections::BTreeMap, net::SocketAddr, path::Path, sync::Arc};

use anyhow::{Result, ensure};
use mcdns_admin::{probe_metrics::collect_probes, webhook_metrics::collect_webhook};
use mcdns_config::Settings;
use mcdns_engine::DeletionGuard;
use mcdns_model::{
    ResourceKind,
    check::{Finding, with_help},
};
use mcdns_probe::Prober;
use mcdns_publish::Leadership;
use mcdns_runtime::{Overlay, SourceEvent};
use mcdns_sources::{
    RecoveredObjects,
    inputs::{
        ClientSource, DirectorySource, HostsSource, NacosSource, ResolverSource, SkyDnsSource, StaticRecords,
        WebhookSource, WebhookStorage, hosts_file,
    },
};

use crate::{Builder, host};

impl Builder {
    /// Opens all sources. Returns the leadership if there is an election, and the ignored objects by kind.
    pub async fn add_sources(
        &mut self,
        settings: &Settings,
    ) -> Result<(Option<Arc<dyn Leadership>>, BTreeMap<String, u64>)> {
        let directory = settings.directory.value.as_deref();
        let kubernetes = uses_kubernetes(settings, self.has_host())?;

        // Each source gets only its own objects from the state directory, because it would report any other as deleted.
        let state = self.components.setup.state.as_ref();
        let recovered = state.iter().flat_map(|(_, recovered)| recovered.objects.iter().cloned());
        let recovered = recovered.filter(|(key, _)| !(settings.webhook.is_on() && WebhookSource::is_source_of(key)));
        let (addresses, objects): (RecoveredObjects, RecoveredObjects) =
            recovered.partition(|(key, _)| key.kind == ResourceKind::HostAddresses);
        let (from_nacos, objects): (RecoveredObjects, RecoveredObjects) =
            objects.into_iter().partition(|(key, _)| NacosSource::is_source_of(key));
        let (from_files, from_host): (RecoveredObjects, RecoveredObjects) = objects
            .into_iter()
            .partition(|(_, object)| directory.is_some() && (!kubernetes || object.origin.is_some()));

        let records = StaticRecords::launch(settings, state);
        records.0.ensure_signable()?;
        self.add_options(records, settings);
        let components = &mut self.components;
        components.add_source(ClientSource::launch(settings));
        if let Some(keys) = SkyDnsSource::launch(&settings.skydns)? {
            self.admin.releases = Some(keys.0.releases());
            components.add_source(keys);
        }
        if let Some(nacos) = NacosSource::launch(settings, from_nacos) {
            components.add_source(nacos);
        }
        let mut hosts = hosts_file(settings, directory);
        let mut ignored = BTreeMap::new();
        if let Some(path) = directory {
            components.setup.expects_objects = !kubernetes;
            components.setup.loses_pins = !kubernetes && settings.state_dir.value.is_none();
            components.setup.overlay =
                kubernetes.then(|| Overlay::between(DirectorySource::ID, &from_files, &from_host));
            let (source, first) = DirectorySource::launch(path, settings, from_files)?;
            // If the directory is unreadable, keep using the hosts file that it had before the restart.
            let file = path.join("hosts");
            let mut origins = addresses.iter().filter_map(|(_, object)| object.origin.as_ref());
            if first.status.as_ref().is_some_and(|status| status.lost)
                && origins.any(|origin| *origin.file == *file.to_string_lossy())
            {
                hosts.get_or_insert(file);
            }
            ignored.clone_from(&source.ignored);
            components.add_source((source, first));
        }
        self.add_resolver(hosts.as_deref(), addresses)?;
        let (leadership, storage) =
            if kubernetes { Some(host::add(self, settings, from_host).await?) } else { None }.unzip();
        if settings.webhook.is_on() {
            let webhook =
                WebhookSource::bind(settings, self.runtime.clone(), storage.unwrap_or(WebhookStorage::Local)).await?;
            let report = webhook.report.clone();
            self.admin
                .metrics
                .add(move |families| collect_webhook(&report.counts(), report.findings().borrow().len(), families));
            self.components.sources.push(Box::new(webhook));
        }
        Ok((leadership, ignored))
    }

    /// Gives the engine its options, which include the static records.
    pub fn add_options(&mut self, records: (StaticRecords, SourceEvent), settings: &Settings) {
        let components = &mut self.components;
        components.setup.engine = settings.engine_setup(records.0.options());
        components.setup.has_federation = true;
        components.setup.deletion_guard = deletion_guard(settings);
        components.add_source(records);
    }

    /// Adds the source of the addresses of load balancers that have host names: a hosts file, or else the resolvers.
    ///
    /// A directory's file `hosts` is used without `--hosts`, because forgetting the flag would change the answers, possibly
    /// to someone else's addresses.
    pub fn add_resolver(&mut self, hosts: Option<&Path>, recovered: RecoveredObjects) -> Result<()> {
        if let Some(file) = hosts {
            self.components.add_source(HostsSource::launch(file, recovered)?);
            return Ok(());
        }
        let (resolver, host_names) = ResolverSource::launch(recovered);
        let first = resolver.first_event();
        self.components.add_source((resolver, first));
        self.components.subscribers.push(Box::new(host_names));
        Ok(())
    }

    /// Adds the health checker, which every server runs, whatever its sources are.
    pub fn add_prober(&mut self, settings: &Settings, redirects: &[(SocketAddr, SocketAddr)]) -> Result<()> {
        let (prober, results) = Prober::open(settings, redirects)?;
        self.components.setup.renews_state = true;
        self.components.subscribers.push(Box::new(prober));
        self.components.sources.push(Box::new(results.clone()));
        self.admin.metrics.add(move |families| collect_probes(&results.statistics(), families));
        Ok(())
    }

    /// Whether the environment points to a host cluster, or the state directory has a federation.
    fn has_host(&self) -> bool {
        let state = self.components.setup.state.as_ref();
        host::has_default_host() || state.is_some_and(|(_, recovered)| recovered.has_federation())
    }
}

/// Whether Kubernetes is among the sources. Fails if there is no source at all.
pub fn uses_kubernetes(settings: &Settings, has_host: bool) -> Result<bool> {
    let has_directory = settings.directory.value.is_some();
    let has_skydns = !settings.skydns.endpoints.value.is_empty();
    let is_standalone = has_skydns || settings.webhook.is_on() && !has_host;
    let by_default = !has_directory && (!is_standalone || settings.kubernetes.is_mentioned);
    let kubernetes = settings.kubernetes.enabled.value.unwrap_or(by_default);
    ensure!(
        kubernetes || has_directory || has_skydns || settings.webhook.is_on() || !settings.zones.is_empty(),
        with_help(
            "sources.kubernetes.enabled is false and there is no other source",
            "set sources.directory, sources.skydns, webhook.zones or serve.zones"
        )
    );
    Ok(kubernetes)
}

/// The settings as options of the engine, with findings about the zones' master files, which are read here.
pub fn engine_options(settings: &Settings) -> (mcdns_engine::Options, Vec<Finding>) {
    let (files, _) = StaticRecords::launch(settings, None);
    (files.options(), files.diagnostics())
}

pub(crate) fn deletion_guard(settings: &Settings) -> DeletionGuard {
    let guard = &settings.deletion_guard;
    DeletionGuard {
        min_objects: guard.min_objects.value,
        percent: guard.percent.value,
        settle: guard.settle.value,
        window: guard.window.value,
    }
}
