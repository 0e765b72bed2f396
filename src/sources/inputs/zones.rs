//! The runtime source for `mcdns serve`: master files that are served unchanged, one zone each.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, FindingCode},
    collections::SortedMap,
};
use mcdns_runtime::{Change, Note, OpenState, Source, SourceEvent, SourceId, SourceStatus, error_chain, faults};
use mcdns_zone::{AuthoritativeZone, PatchError};

use super::{OpenError, context};
use crate::master_file::{
    Errors, FileWatch, LastGood, Reading, ServedVersion, Signing, ensure_readable, ensure_signable, read_with,
    warn_of_refusal,
};

/// Follows the files of `mcdns serve`.
pub struct ZoneSource {
    watch: FileWatch,
    last_good: LastGood,
    served: SortedMap<PathBuf, ServedVersion>,
    by_apex: SortedMap<OwnerName, PathBuf>,
    findings: SortedMap<PathBuf, Vec<Finding>>,
    signing: Signing,
}

impl ZoneSource {
    /// Reads all files. A file may be missing only if it was served before the restart.
    pub fn launch(
        paths: &[PathBuf],
        settings: &Settings,
        state: Option<&OpenState>,
    ) -> Result<(Self, SourceEvent), OpenError> {
        Self::with_last_good(paths, settings.signing.clone(), LastGood::new(state))
    }

    pub(crate) fn with_last_good(
        paths: &[PathBuf],
        signing: Signing,
        last_good: LastGood,
    ) -> Result<(Self, SourceEvent), OpenError> {
        let watch = FileWatch::new(paths.iter().cloned());
        for path in paths.iter().filter(|path| last_good.served(&note_key(path)).is_none()) {
            ensure_readable(path).map_err(context(format!("{} cannot be opened", path.display())))?;
        }
        let (served, by_apex, findings) = Default::default();
        let mut source = Self { watch, last_good, served, by_apex, findings, signing };
        let first = SourceEvent { on_applied: None, ..source.read(paths) };
        for (_, findings) in source.findings.iter().filter(|(path, _)| !source.served.contains_key(*path)) {
            ensure_signable(findings)?;
        }
        Ok((source, first))
    }

    /// The zones that are served.
    pub fn apexes(&self) -> impl Iterator<Item = &OwnerName> {
        self.by_apex.keys()
    }

    /// Findings about the files as they are now.
    pub fn diagnostics(&self) -> Vec<Finding> {
        self.findings.values().flatten().cloned().collect()
    }

    fn read(&mut self, paths: &[PathBuf]) -> SourceEvent {
        let mut zones = Vec::new();
        for path in paths {
            match self.load(path) {
                Ok(loaded) => zones.extend(loaded.map(|(zone, note)| (zone, Arc::from(path.to_string_lossy()), note))),
                Err(error) => faults::note(&format!("{}: {}", path.display(), error_chain(&error))),
            }
        }
        let files: Vec<Arc<str>> = zones.iter().map(|(_, file, _)| Arc::clone(file)).collect();
        let log = move |_| files.iter().for_each(|file| tracing::info!(%file, "master file reloaded"));
        let status = Some(SourceStatus::with_findings(self.diagnostics()));
        SourceEvent {
            on_applied: Some(Box::new(log)),
            ..SourceEvent::new(SourceId("master files"), vec![Change::Zones(zones)], status)
        }
    }

    /// Reads a file, and returns its zone with the `Note` (metadata) to save in the state directory. If the file has no
    /// zone or a new error, the previous version stays in use; after a restart, that version is loaded from the state
    /// directory.
    fn load(&mut self, path: &Path) -> Result<Option<(Arc<AuthoritativeZone>, Note)>, PatchError> {
        let reading = read_with(path, None, &self.signing);
        let (errors, findings) = (Errors::of(&reading.findings), reading.diagnostics());
        let Reading { zone: contents, guessed_apex, versions, expiry, .. } = reading;
        if let Some(zone) = guessed_apex.filter(|_| !self.served.contains_key(path)) {
            tracing::info!(file = %path.display(), %zone, "apex taken from the file name");
        }
        self.watch.mark_read(path, &versions, expiry);
        let findings = self.findings.entry(path.to_owned()).insert(findings);
        if let (Some(before), Some(contents)) = (self.served.get(path), &contents)
            && before.apex != contents.apex
        {
            // The file's apex has changed. That is probably a mistake in `$ORIGIN`, and accepting it would remove every
            // name.
            let message = format!("the file now has the zone {}; {} stays as it was", contents.apex, before.apex);
            let finding = Finding::new(FindingCode::ZoneSoa, message).at(&path.display().to_string().into(), 0, 0);
            findings.push(finding.help("restart to serve the other zone instead"));
            return Ok(None);
        }
        let before = self.served.get(path).cloned().or_else(|| self.last_good.served(&note_key(path)));
        let is_worse = |before: &ServedVersion| match &contents {
            Some(contents) => contents.apex == before.apex && !errors.is_subset_of(&before.errors),
            None => true,
        };
        let last_good = match before.filter(is_worse) {
            None => None,
            Some(before) if self.served.contains_key(path) => {
                warn_of_refusal(path, &before.apex);
                return Ok(None);
            }
            Some(before) => self.last_good.copy(&before.apex, &self.signing).map(|copy| (copy, before)),
        };
        let (zone, served) = match (last_good, contents) {
            (Some((copy, before)), _) => {
                warn_of_refusal(path, &before.apex);
                (copy, before)
            }
            (None, Some(contents)) => {
                let served = ServedVersion { apex: contents.apex.clone(), errors };
                (Arc::new(AuthoritativeZone::load(&contents)?), served)
            }
            (None, None) => return Ok(None),
        };
        if let Some(other) = self.by_apex.get(&served.apex).filter(|other| *other != path) {
            let message =
                format!("the zone {} is already defined in {}; this file is ignored", served.apex, other.display());
            let finding = Finding::new(FindingCode::ZoneDuplicate, message);
            findings.push(finding.at(&path.display().to_string().into(), 0, 0));
            return Ok(None);
        }
        let note = self.last_good.set_served(note_key(path), &served);
        self.by_apex.insert(served.apex.clone(), path.to_owned());
        self.served.insert(path.to_owned(), served);
        Ok(Some((zone, note)))
    }
}

impl Source for ZoneSource {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async {
            let changed = self.watch.next().await;
            self.read(&changed)
        })
    }

    fn reload(&mut self, _: &Settings) -> Option<SourceEvent> {
        let all = self.watch.changed(true);
        Some(self.read(&all))
    }
}

fn note_key(path: &Path) -> String {
    format!("master-file {}", path.display())
}
