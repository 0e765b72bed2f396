//! Reports files that the directory source ignores, but that the user probably meant it to read: for example, a
//! manifest with the wrong extension, or outside `host/` and `members/`.

use std::{fs, io::Read, path::Path};

use mcdns_model::{
    check::{Finding, Reason},
    collections::StableSort as _,
    text::decode_lossy,
};

use super::{file, walk::format_of};
use crate::objects::{RESOURCES, is_typo};

/// How much of a file is searched for objects, in octets.
const SEARCHED_OCTETS: u64 = 1 << 20;
/// How many entries are searched in a top-level directory other than `host` and `members`.
const SEARCHED_ENTRIES: usize = 100;
/// Suffixes of documentation, backups, temporary files and disabled files.
const IRRELEVANT: [&str; 9] = [".md", "~", ".bak", ".orig", ".old", ".new", ".tmp", ".swp", ".disabled"];

/// Returns a finding, without a location, about an entry that is not read; `None` if the entry is irrelevant.
pub(super) fn finding(root: &Path, path: &str) -> Option<Finding> {
    let full_path = root.join(path);
    let misplaced = |message: &str, help: &str| Some(Finding::new(Reason::StrayFile, message).help(help));
    let is_top_level = !path.contains('/');
    let suggestion = ["host", "members"].into_iter().find(|dir| is_typo(path, dir));
    if let Some(suggestion) = suggestion.filter(|_| is_top_level && full_path.is_dir()) {
        return misplaced("is not a folder that is read", &format!("did you mean `{suggestion}`?"));
    }
    if !holds_objects(&full_path, &mut { SEARCHED_ENTRIES }) {
        return None;
    }
    if is_top_level {
        let message = "holds objects but is outside `host` and `members`, and is left out";
        return misplaced(message, "move it into host/ or members/<cluster>/");
    }
    let name = path.rsplit('/').next().unwrap_or(path);
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    let suggestion = if format_of(stem).is_some() { stem.to_owned() } else { format!("{stem}.yaml") };
    misplaced(
        "holds objects but does not end with .yaml, .yml or .json, and is left out",
        &format!("rename it to {suggestion}"),
    )
}

/// Reports a misnamed or unusable hosts file, such as `hosts.txt`. Call it only if no hosts file is in use.
pub fn unused_hosts_file(directory: &Path) -> Option<Finding> {
    let path = ["hosts", "Hosts", "HOSTS", "hosts.txt"]
        .map(|name| directory.join(name))
        .into_iter()
        .find(|path| path.symlink_metadata().is_ok() && !path.is_dir())?;
    let finding = Finding::new(Reason::UnusedHostsFile, "is not used; host names go to the system's resolvers");
    Some(finding.at(&path.display().to_string().into(), 0, 0).help("make it a regular file named `hosts`"))
}

/// True if a file, or a file in a directory, seems to hold an object of a supported kind. The text need not be valid.
fn holds_objects(path: &Path, entries: &mut usize) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let is_irrelevant = name.starts_with('.')
        || name.starts_with("kustomization")
        || IRRELEVANT.iter().any(|suffix| name.ends_with(suffix));
    *entries = entries.saturating_sub(1);
    if is_irrelevant {
        return false;
    }
    if let Ok(dir) = fs::read_dir(path) {
        let mut paths: Vec<_> = dir.flatten().take(*entries).map(|entry| entry.path()).collect();
        paths.stable_sort();
        return paths.iter().any(|path| *entries > 0 && holds_objects(path, entries));
    }
    let mut octets = Vec::new();
    let read = file::open(path, false).and_then(|file| file.take(SEARCHED_OCTETS).read_to_end(&mut octets));
    if read.is_err() {
        return false;
    }
    let text = decode_lossy(&octets);
    let is_supported = |after_key: &str| {
        let value = after_key.trim_start_matches(['"', '\'', ':', ' ']);
        let kind = value.split(|letter: char| !letter.is_ascii_alphanumeric()).next().unwrap_or_default();
        RESOURCES.iter().any(|resource| resource.kind_name() == kind.trim_end_matches("List"))
    };
    text.contains("apiVersion") && text.split("kind").skip(1).any(is_supported)
}
