//! Lets a Pod keep the settings that it started with.
//!
//! A container that restarts sees the newest content of a mounted `ConfigMap`. If that is unusable, every old Pod would
//! fail at its next restart. So the first container copies the file to a volume of the Pod, and later ones read the copy.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use mcdns_model::check::{Finding, FindingCode};

use crate::settings::{Settings, SettingsError};

/// The variable with the path of the copy. It lacks the prefix `MCDNS_`, so that older releases ignore it.
const VARIABLE: &str = "PINNED_MCDNS_SETTINGS";

/// The path of the copy, if the environment asks for one.
pub(super) fn path() -> Option<PathBuf> {
    std::env::var_os(VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Reads `copy` if it exists. Otherwise reads `file`, and copies it if it is valid.
pub(super) fn resolve(
    file: &Path,
    copy: &Path,
    read: impl Fn(Option<&Path>) -> Result<Settings, SettingsError>,
) -> Result<Settings, SettingsError> {
    if !copy.exists() {
        let settings = read(Some(file))?;
        return copy_atomically(file, copy).map(|()| settings).map_err(|error| {
            let message = format!("the settings cannot be copied to {}: {error}", copy.display());
            let help = format!("set {VARIABLE} to a file in a writable directory, or unset it");
            SettingsError { findings: vec![Finding::new(FindingCode::RefusedSetting, message).help(help)] }
        });
    }
    let mut settings = read(Some(copy))?;
    if fs::read(file).ok() != fs::read(copy).ok() {
        let message = format!("{} has changed, but this Pod keeps the settings that it started with", file.display());
        let help = "replace the Pods with `kubectl rollout restart`";
        settings.warnings.push(Finding::new(FindingCode::NextStart, message).help(help));
    }
    Ok(settings)
}

fn copy_atomically(from: &Path, to: &Path) -> io::Result<()> {
    let partial = to.with_added_extension("partial");
    fs::copy(from, &partial)?;
    fs::File::open(&partial)?.sync_all()?;
    fs::rename(partial, to)
}
