//! Checks that `cargo run`, `cargo test` and `cargo test -p` share one build; see `tests/features`.

use std::{collections::BTreeSet, path::Path};

use anyhow::{Context, Result, ensure};

use crate::process::{cargo, output};

/// Fails if a selection of packages enables other features than the whole workspace does, or if `cargo test` omits a
/// crate of the product.
pub(crate) fn check(workspace_root: &Path) -> Result<()> {
    let (workspace, default) = (tree(workspace_root, &["--workspace"])?, tree(workspace_root, &["--depth", "0"])?);
    let mut selections = vec![vec!["--edges", "no-dev"]];
    for line in workspace.iter().filter(|line| line.starts_with("mcdns")) {
        let (name, _) = line.split_once(' ').context("unexpected output of `cargo tree`")?;
        ensure!(default.contains(line), "`cargo test` omits {name}; add it to `default-members` in Cargo.toml");
        selections.push(vec!["--package", name]);
    }
    for selection in selections {
        let different: Vec<_> = tree(workspace_root, &selection)?.difference(&workspace).cloned().collect();
        ensure!(
            different.is_empty(),
            "`cargo tree {}` has fewer features than the workspace, so these crates would be built twice:\n  {}\n\
             Enable the missing features in tests/features/Cargo.toml, and make `features` a dev-dependency.",
            selection.join(" "),
            different.join("\n  ")
        );
    }
    Ok(())
}

/// A line for each package in the build, with its features.
fn tree(workspace_root: &Path, selection: &[&str]) -> Result<BTreeSet<String>> {
    let tree = output(cargo(workspace_root, &["tree", "--prefix", "none", "--format", "{p} [{f}]"]).args(selection))?;
    Ok(tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}
