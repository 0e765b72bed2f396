//! Reads the workspace's packages and their dependencies from `cargo metadata` and the manifests.

use std::{
    collections::BTreeSet,
    fmt,
    path::{Path, PathBuf},
};

use anyhow::Context;
use serde::Deserialize;

/// The members of the workspace.
#[derive(Debug)]
pub(super) struct Workspace {
    pub(super) packages: Vec<Package>,
    /// Licence of the root package.
    pub(super) license: Option<String>,
}

/// A member of the workspace.
#[derive(Debug)]
pub(super) struct Package {
    pub(super) name: String,
    /// Relative to the workspace root, with `/`; empty for the root package.
    pub(super) directory: String,
    /// The root file of its library, relative to its directory.
    pub(super) library: Option<String>,
    pub(super) uses: Vec<Dependency>,
    /// Its transitive dependencies. Filled in only if a rule restricts them.
    pub(super) transitive: BTreeSet<String>,
    pub(super) manifest: toml::Table,
}

/// A direct dependency.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Dependency {
    /// The package name, even if the dependency is renamed.
    pub(super) name: String,
    pub(super) kind: DependencyKind,
}

/// What a dependency is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DependencyKind {
    Normal,
    Build,
    Development,
}

impl Workspace {
    /// Parses the output of `cargo metadata --no-deps`. `read` returns the text of a manifest.
    pub(super) fn parse(metadata: &str, read: impl Fn(&Path) -> anyhow::Result<String>) -> anyhow::Result<Self> {
        let metadata: Metadata = serde_json::from_str(metadata).context("cargo metadata is not as expected")?;
        let workspace_root = metadata.workspace_root;
        let mut packages = Vec::new();
        let mut license = None;
        for entry in metadata.packages {
            let text = read(&entry.manifest_path)?;
            let manifest = text
                .parse::<toml::Table>()
                .with_context(|| format!("{} is not valid TOML", entry.manifest_path.display()))?;
            let directory = entry.manifest_path.parent().unwrap_or(&workspace_root).to_owned();
            let relative = directory.strip_prefix(&workspace_root).unwrap_or(&directory).to_string_lossy().into_owned();
            if relative.is_empty() {
                license.clone_from(&entry.license);
            }
            let library = entry.targets.iter().find(|target| target.kind.iter().any(|kind| kind == "lib"));
            packages.push(Package {
                name: entry.name,
                library: library
                    .map(|target| target.src_path.strip_prefix(&directory).unwrap_or(&target.src_path))
                    .map(|path| path.to_string_lossy().into_owned()),
                directory: relative,
                uses: entry.dependencies.into_iter().map(Dependency::from).collect(),
                transitive: BTreeSet::new(),
                manifest,
            });
        }
        Ok(Self { packages, license })
    }
}

impl fmt::Display for DependencyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Normal => "in production code",
            Self::Build => "in a build script",
            Self::Development => "in tests",
        })
    }
}

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<MetadataPackage>,
    workspace_root: PathBuf,
}

#[derive(Deserialize)]
struct MetadataPackage {
    name: String,
    license: Option<String>,
    manifest_path: PathBuf,
    dependencies: Vec<MetadataDependency>,
    targets: Vec<MetadataTarget>,
}

#[derive(Deserialize)]
struct MetadataDependency {
    name: String,
    kind: Option<String>,
}

#[derive(Deserialize)]
struct MetadataTarget {
    kind: Vec<String>,
    src_path: PathBuf,
}

impl From<MetadataDependency> for Dependency {
    fn from(entry: MetadataDependency) -> Self {
        let kind = match entry.kind.as_deref() {
            Some("dev") => DependencyKind::Development,
            Some("build") => DependencyKind::Build,
            _ => DependencyKind::Normal,
        };
        Self { name: entry.name, kind }
    }
}
