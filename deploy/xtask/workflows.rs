//! Checks the GitHub workflows.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::{
    process::{command, run},
    scan,
};

/// Runs actionlint. Its optional linters stay off, so that the result does not depend on the `PATH`.
pub(crate) fn lint(workspace_root: &Path) -> Result<()> {
    let actionlint = tools::ACTIONLINT.provide()?;
    run(command(workspace_root, &actionlint.to_string_lossy(), &["-shellcheck=", "-pyflakes="])
        .args(files(workspace_root)?))
}

fn files(workspace_root: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    scan::walk(&workspace_root.join(".github/workflows"), &mut files)?;
    Ok(files)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use clap::Parser as _;

    use super::*;
    use crate::{Arguments, dist::VERSION};

    #[test]
    fn workflows_run_only_cargo_test_and_valid_xtask_commands() {
        for file in files(&crate::workspace_root().unwrap()).unwrap() {
            let text = fs::read_to_string(&file).unwrap().replace("$GITHUB_REF_NAME", &format!("v{VERSION}"));
            let commands: Vec<_> = text.lines().filter_map(|line| Some(line.split_once(" run: ")?.1)).collect();
            assert!(!commands.is_empty(), "{} runs nothing", file.display());
            for line in commands.into_iter().filter(|line| *line != "cargo test --no-fail-fast") {
                assert!(line.starts_with("cargo xtask "), "{line}");
                let words = line.split(' ').skip(1).map(|word| word.trim_matches('"'));
                assert_eq!(Arguments::try_parse_from(words).err().map(|error| error.to_string()), None, "{line}");
            }
        }
    }
}
