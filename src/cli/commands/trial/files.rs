//! The temporary files of `mcdns try`: its settings, and a federation directory with the Domain and links to the user's
//! policy files.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{self, Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context as _, Result, ensure};
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::with_help,
    collections::SortedMap,
    discovery::{SYSTEM_NAMESPACE, SourceKind},
};
use mcdns_runtime::SourceEvent;
use mcdns_sources::inputs::DirectorySource;
use serde_json::json;
use tempfile::TempDir;

use super::DOMAIN;
use crate::settings::Settings;

/// The files, which are removed on drop.
pub(super) struct Files {
    directory: TempDir,
    /// The name that findings show for each file of the federation directory.
    shown: SortedMap<String, Arc<str>>,
}

impl Files {
    pub(super) fn create(zone: Option<&OwnerName>, policies: &[PathBuf]) -> Result<Self> {
        let mut targets = Vec::new();
        for policy in policies {
            let unreadable = || format!("the policy file {} cannot be read", policy.display());
            let is_file = fs::metadata(policy).with_context(unreadable)?.is_file();
            ensure!(is_file, with_help(format!("{}: it is not a file", unreadable()), "repeat --policy for each file"));
            let target = path::absolute(policy).with_context(unreadable)?;
            if targets.iter().all(|(_, known)| *known != target) {
                targets.push((policy.as_path(), target));
            }
        }
        Self::write(zone, &targets)
            .context(with_help("cannot write temporary files", "set TMPDIR to a writable directory"))
    }

    /// `policies` has each file as the user named it, and its absolute path.
    fn write(zone: Option<&OwnerName>, policies: &[(&Path, PathBuf)]) -> io::Result<Self> {
        let directory = tempfile::Builder::new().prefix("mcdns-try-").tempdir()?;
        let mut files = Self { directory, shown: SortedMap::new() };
        let sources = [SourceKind::Labels, SourceKind::Annotations].iter().chain(SourceKind::ROUTES);
        let sources: Vec<_> = sources.map(|source| source.as_str()).collect();
        let settings = json!({
            "version": 1,
            "sources": {"discovery": {"domain": DOMAIN, "from": sources}},
            // The load balancers of clusters on a laptop have loopback addresses.
            "allowLoopbackTargets": true,
            // Clusters often have hosts in several zones.
            "findings": {"accept": [{"code": "name-outside-zones"}]},
        });
        fs::write(files.settings(), settings.to_string())?;
        fs::create_dir_all(files.federation().join("host"))?;
        if let Some(zone) = zone {
            let domain = json!({
                "apiVersion": "multiclusterdns.kubefed.io/v1alpha1",
                "kind": "Domain",
                "metadata": {"name": DOMAIN, "namespace": SYSTEM_NAMESPACE},
                "domain": zone.to_string(),
            });
            fs::write(files.add("host/domain.json".to_owned(), "--zone"), domain.to_string())?;
        }
        for (index, (named, target)) in policies.iter().enumerate() {
            symlink(target, files.add(format!("host/policy-{index:03}.yaml"), &named.to_string_lossy()))?;
        }
        Ok(files)
    }

    /// Notes the name to show for a file of the federation directory, and returns its full path.
    fn add(&mut self, path: String, shown: &str) -> PathBuf {
        let full = self.federation().join(&path);
        self.shown.insert(path, shown.into());
        full
    }

    pub(super) fn settings(&self) -> PathBuf {
        self.directory.path().join("settings.json")
    }

    fn federation(&self) -> PathBuf {
        self.directory.path().join("federation")
    }

    /// Reads the zone and the policies, and starts to watch them.
    pub(super) fn follow(&self, settings: &Settings) -> Result<(DirectorySource, SourceEvent)> {
        Ok(DirectorySource::launch_with_names(&self.federation(), self.shown.clone(), settings)?)
    }
}
