//! The runtime source for static DNS records, which come from the master files in the setting `serve.zones`.
//!
//! The engine receives these records as part of its `Options`, so this source builds all of those from the settings,
//! and sends them again when a file or the settings change.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use futures::future::BoxFuture;
use mcdns_config::{Settings, ZoneSettings};
use mcdns_dns::OwnerName;
use mcdns_engine::{Options, StaticZone, ZoneOptions};
use mcdns_model::{
    check::Finding,
    collections::{CollectBTree as _, SortedMap},
};
use mcdns_runtime::{Change, Gap, OpenState, Source, SourceEvent, SourceId, SourceStatus};
use mcdns_zone::assembly;

use super::{OpenError, hosts_file};
use crate::master_file::{
    Errors, FileWatch, LastGood, Reading, ServedVersion, Signing, Versions, ensure_signable, read_with, warn_of_refusal,
};

/// Follows the master files of the settings.
pub struct StaticRecords {
    settings: Settings,
    files: ZoneFiles,
    watch: FileWatch,
}

impl StaticRecords {
    /// Reads all master files. If a file has an error that its last served version lacked, that version is served from
    /// the state directory.
    pub fn launch(settings: &Settings, state: Option<&OpenState>) -> (Self, SourceEvent) {
        Self::with_last_good(settings, LastGood::new(state))
    }

    pub(crate) fn with_last_good(settings: &Settings, last_good: LastGood) -> (Self, SourceEvent) {
        let files = ZoneFiles { last_good, zones: SortedMap::new(), signing: settings.signing.clone() };
        let mut source = Self { settings: settings.clone(), files, watch: FileWatch::new([]) };
        let first = source.read(None);
        (source, first)
    }

    /// Findings about the files as they are now.
    pub fn diagnostics(&self) -> Vec<Finding> {
        self.files.findings().cloned().collect()
    }

    /// Fails if mcdns is configured to sign a zone whose master file is already signed, unless an unsigned copy can be
    /// served instead.
    pub fn ensure_signable(&self) -> Result<(), OpenError> {
        self.files
            .zones
            .values()
            .filter(|file| file.zone.is_none())
            .try_for_each(|file| ensure_signable(&file.findings))
    }

    /// The settings and files as options of the engine.
    pub fn options(&self) -> Options {
        let Self { settings, files, .. } = self;
        let zone_of_file = |zone: &ZoneSettings| zone.file.as_ref().and(files.zone(&zone.apex));
        let options_of = |zone: &ZoneSettings| ZoneOptions {
            apex: zone.apex.clone(),
            name_servers: zone.name_servers.clone(),
            soa: zone.soa.clone(),
            static_zone: zone_of_file(zone).cloned(),
            is_lost: zone.file.is_some() && zone_of_file(zone).is_none(),
        };
        let mut zones: Vec<_> = settings.zones.iter().map(options_of).collect();
        // A zone that external-dns writes into exists even if nothing else mentions it.
        for apex in &settings.webhook.zones.value {
            match zones.iter_mut().find(|zone| zone.apex == *apex) {
                Some(zone) => zone.is_lost = false,
                None => zones.push(ZoneOptions::new(apex.clone())),
            }
        }
        let hosts = hosts_file(settings, settings.directory.value.as_deref());
        Options {
            system_namespace: settings.system_namespace.value.as_str().into(),
            health: settings.health_options(),
            empty_levels: settings.empty_levels.value,
            status_entries: settings.status_entries.value,
            advertise: settings.advertised(),
            host_names_are_final: hosts.is_some(),
            zones,
        }
    }

    /// Reads the `changed` files, or all.
    fn read(&mut self, changed: Option<&[PathBuf]>) -> SourceEvent {
        if changed.is_none() {
            self.watch = FileWatch::new(self.settings.zone_files().map(|(_, file)| file.to_owned()));
        }
        let backups = self.files.read(self.settings.zone_files(), changed);
        self.files.zones.values().for_each(|file| self.watch.mark_read(&file.path, &file.versions, file.expiry));
        SourceEvent::new(SourceId("static records"), backups, Some(self.status()))
    }

    /// Returns the source status. A zone whose master file was never read is reported as incomplete (a `Gap`): a Domain
    /// or the webhook can still create the zone, which would then answer NXDOMAIN for the file's names.
    fn status(&self) -> SourceStatus {
        let mut status = SourceStatus::with_findings(self.diagnostics());
        for (apex, _) in self.files.zones.iter().filter(|(_, file)| file.zone.is_none()) {
            let message = format!("the master file of {apex} has never been read; queries for its names fail");
            status.findings.push(Finding::stale(message));
            status.gaps.push(Gap::Zone(apex.clone(), format!("the master file of {apex}")));
        }
        status
    }

    fn reread(&mut self, changed: Option<&[PathBuf]>) -> SourceEvent {
        let mut event = self.read(changed);
        event.changes.push(Change::Options(Box::new(self.options())));
        let findings = self.files.findings().count();
        SourceEvent { on_applied: Some(Box::new(move |_| tracing::info!(findings, "master files reloaded"))), ..event }
    }
}

impl Source for StaticRecords {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async {
            let changed = self.watch.next().await;
            self.reread(Some(&changed))
        })
    }

    fn reload(&mut self, settings: &Settings) -> Option<SourceEvent> {
        self.settings = settings.clone();
        Some(self.reread(None))
    }
}

/// The last good version of each configured master file.
#[derive(Debug, Default)]
struct ZoneFiles {
    zones: SortedMap<OwnerName, ZoneFile>,
    last_good: LastGood,
    signing: Signing,
}

#[derive(Debug, Default)]
struct ZoneFile {
    path: PathBuf,
    zone: Option<Arc<StaticZone>>,
    /// The errors in the version that is served.
    errors: Errors,
    /// The findings about the version on disk.
    findings: Vec<Finding>,
    versions: Versions,
    expiry: Option<SystemTime>,
}

impl ZoneFiles {
    /// Reads `files`, and forgets all other files. With `changed`, a file that is already loaded is reread only if it
    /// is in that list. Returns the zone copies to save in the state directory.
    fn read<'s>(
        &mut self,
        files: impl IntoIterator<Item = (&'s OwnerName, &'s Path)>,
        changed: Option<&[PathBuf]>,
    ) -> Vec<Change> {
        let mut backups = Vec::new();
        let mut before = std::mem::take(&mut self.zones);
        for (apex, path) in files {
            let mut file = before.remove(apex).unwrap_or_default();
            let is_due = changed.is_none_or(|changed| changed.iter().any(|one| one == path));
            if is_due || file.path != path || file.zone.is_none() {
                path.clone_into(&mut file.path);
                backups.extend(file.renew(apex, &self.signing, &mut self.last_good));
            }
            self.zones.insert(apex.clone(), file);
        }
        backups
    }

    /// Returns the last good content of a zone's master file.
    fn zone(&self, apex: &OwnerName) -> Option<&Arc<StaticZone>> {
        self.zones.get(apex)?.zone.as_ref()
    }

    /// Findings about the current files.
    fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.zones.values().flat_map(|file| &file.findings)
    }
}

impl ZoneFile {
    fn renew(&mut self, apex: &OwnerName, signing: &Signing, last_good: &mut LastGood) -> Option<Change> {
        let reading = read_with(&self.path, Some(apex), signing);
        self.findings = reading.diagnostics();
        let Reading { zone, findings, versions, expiry, .. } = reading;
        let (errors, key) = (Errors::of(&findings), format!("master-zone {apex}"));
        (self.versions, self.expiry) = (versions, expiry);
        if self.zone.is_none()
            && let Some(before) = last_good.served(&key)
            && (zone.is_none() || !errors.is_subset_of(&before.errors))
            && let Some(copy) = last_good.copy(apex, signing)
        {
            let names = copy.entries().map(|(owner, entry)| (owner, entry.rrsets)).collect_btree();
            self.zone = Some(Arc::new(StaticZone { names, soa: copy.soa().clone() }));
            self.errors = before.errors;
        }
        let Some(contents) = zone.filter(|_| self.zone.is_none() || errors.is_subset_of(&self.errors)) else {
            if self.zone.is_some() {
                warn_of_refusal(&self.path, apex);
            }
            return None;
        };
        (self.zone, self.errors) = (Some(Arc::new(static_zone(&contents))), errors.clone());
        let note = last_good.set_served(key, &ServedVersion { apex: apex.clone(), errors });
        last_good.state.is_some().then(|| Change::Backup(Box::new(contents), note))
    }
}

/// The contents as the static part of a zone.
fn static_zone(contents: &assembly::ZoneContents) -> StaticZone {
    let names = contents.names().map(|(owner, entry)| (owner, entry.rrsets));
    StaticZone { names: names.collect_btree(), soa: contents.soa.clone() }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_broken_file_keeps_its_zone_and_does_not_block_others() {
        let directory = tempfile::tempdir().expect("a directory");
        let zones = ["a.example", "b.example"].map(|apex| OwnerName::parse(apex).expect("a name"));
        let files = ["a", "b"].map(|name| directory.path().join(name));
        let soa = "@ 60 SOA ns host 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.1\n";
        let write = |file: usize, more: &str| fs::write(&files[file], format!("{soa}{more}")).expect("written");
        let both = || zones.iter().zip(files.iter().map(PathBuf::as_path));
        write(0, "www 60 A 192.0.2.2\n");
        write(1, "");
        let mut known = ZoneFiles::default();
        known.read(both(), None);
        let names = |known: &ZoneFiles, zone: usize| known.zone(&zones[zone]).expect("a zone").names.len();
        assert_eq!((names(&known, 0), names(&known, 1), known.findings().count()), (3, 2, 0));
        write(0, "www 60 A 192.0.2.\n");
        write(1, "new 60 A 192.0.2.3\n");
        known.read(both(), Some(&files[..1]));
        assert_eq!((names(&known, 0), names(&known, 1)), (3, 2), "the second file was not reread");
        assert!(known.findings().count() > 0);
        known.read(both(), None);
        assert_eq!((names(&known, 0), names(&known, 1)), (3, 3));
        fs::remove_file(&files[0]).expect("removed");
        known.read(both(), None);
        assert_eq!(names(&known, 0), 3);
        write(0, "");
        known.read(both(), Some(&files[..1]));
        assert_eq!((names(&known, 0), known.findings().count()), (2, 0));
        known.read(both().skip(1), None);
        assert!(known.zone(&zones[0]).is_none(), "no setting names it any more");
    }
}
