//! Checks the workspace's packages against the dependency rules.
//!
//! ```text
//!   cargo metadata ─► Workspace ─┐
//!   Cargo.toml files ────────────┼─► check ─► Violation: the edge, the rule, the reason
//!   cargo tree (pure crates) ────┘
//! ```
//!
//! The dependency graph defines the architecture. A package without rules also fails the check, so a new crate needs
//! its entry in [`table`] in the same change.

mod graph;
mod modules;
mod table;

use std::{collections::BTreeSet, fmt, fs, path::Path};

use anyhow::{Context, bail};

use crate::{
    console::say,
    process::{cargo, output},
};
use graph::{DependencyKind, Package, Workspace};
use table::{CrateRules, FOR_ALL_TESTS, PURE, Purpose, rules_for};

/// A rule that a package breaks.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Violation {
    package: String,
    /// The forbidden dependency, or the missing manifest line.
    problem: String,
    /// The reason for the rule, or how to satisfy it.
    reason: String,
}

/// Reads the workspace and reports each broken rule.
pub(crate) fn run(workspace_root: &Path) -> anyhow::Result<()> {
    let metadata = output(&mut cargo(workspace_root, &["metadata", "--format-version", "1", "--no-deps"]))?;
    let mut workspace = Workspace::parse(&metadata, |manifest| {
        fs::read_to_string(manifest).with_context(|| format!("cannot read {}", manifest.display()))
    })?;
    for package in &mut workspace.packages {
        if rules_for(&package.directory).is_some_and(|rules| !rules.banned_transitively.is_empty()) {
            package.transitive = transitive(workspace_root, &package.name)?;
        }
    }
    let mut violations = check(&workspace);
    let is_layered = |directory: &str| PURE.contains(&directory) || directory == "src/publish";
    for package in workspace.packages.iter().filter(|package| is_layered(&package.directory)) {
        if let Some(cycle) = modules::cycle(&workspace_root.join(&package.directory))? {
            let problem = format!("its modules import each other: {}", cycle.join(" -> "));
            violations.push(violation(package, problem, "move what both need into a module below them"));
        }
    }
    for violation in &violations {
        say(format_args!("{violation}"));
    }
    if !violations.is_empty() {
        bail!("{} dependency rules are violated", violations.len());
    }
    let edges: usize = workspace.packages.iter().map(|package| package.uses.len()).sum();
    say(format_args!("{} packages, {edges} direct dependencies, no violations", workspace.packages.len()));
    Ok(())
}

/// Every rule that is broken, sorted.
fn check(workspace: &Workspace) -> Vec<Violation> {
    let mut violations = Vec::new();
    for package in &workspace.packages {
        match rules_for(&package.directory) {
            Some(rules) => check_dependencies(package, rules, workspace, &mut violations),
            None => violations.push(violation(
                package,
                format!("the directory `{}` has no dependency rules", package.directory),
                "add them to deploy/xtask/dependencies/table.rs",
            )),
        }
        check_manifest(package, workspace, &mut violations);
    }
    violations.sort();
    violations.dedup();
    violations
}

/// Checks the direct and transitive dependencies of a package.
fn check_dependencies(package: &Package, rules: &CrateRules, workspace: &Workspace, violations: &mut Vec<Violation>) {
    for dependency in &package.uses {
        if let Some(imported) = workspace.packages.iter().find(|other| other.name == dependency.name) {
            check_internal_dependency(package, rules, imported, dependency, violations);
        } else if dependency.kind != DependencyKind::Development
            && let Some(ban) = rules.banned.iter().find(|ban| ban.matches(&dependency.name))
        {
            violations.push(violation(package, format!("uses {} ({})", dependency.name, dependency.kind), ban.reason));
        }
    }
    for reached in &package.transitive {
        if let Some(ban) = rules.banned_transitively.iter().find(|ban| ban.matches(reached)) {
            let problem =
                format!("reaches {reached}; `cargo tree -p {} -e normal -i {reached}` says how", package.name);
            violations.push(violation(package, problem, ban.reason));
        }
    }
}

fn check_internal_dependency(
    package: &Package,
    rules: &CrateRules,
    imported: &Package,
    dependency: &graph::Dependency,
    violations: &mut Vec<Violation>,
) {
    if FOR_ALL_TESTS.contains(&imported.name.as_str()) && dependency.kind == DependencyKind::Development {
        return;
    }
    // A package without rules is reported separately.
    let Some(target) = rules_for(&imported.directory) else { return };
    let allowed = match dependency.kind {
        DependencyKind::Normal | DependencyKind::Build => rules.may_use.allows(target),
        DependencyKind::Development => {
            PURE.contains(&target.directory) || rules.may_use.allows(target) || rules.tests_may_use.allows(target)
        }
    };
    if !allowed {
        let problem = format!("{} uses {} ({})", rules.display_name(), target.display_name(), dependency.kind);
        let list = if dependency.kind == DependencyKind::Development {
            format!("its tests may use {} and {}", rules.may_use, rules.tests_may_use)
        } else {
            format!("it may use {}", rules.may_use)
        };
        violations.push(violation(package, problem, format!("{list}; {}", rules.reason)));
    }
    if target.purpose == Purpose::Testing
        && dependency.kind != DependencyKind::Development
        && rules.purpose != Purpose::Testing
    {
        let problem = format!("uses {} ({})", imported.name, dependency.kind);
        violations.push(violation(package, problem, "test-only crates must not be shipped"));
    }
}

/// Checks the conventions that apply to every manifest.
fn check_manifest(package: &Package, workspace: &Workspace, violations: &mut Vec<Violation>) {
    for (key, reason) in [
        ("version", "all packages have one version"),
        ("edition", "all packages are of one edition"),
        ("rust-version", "one compiler builds everything"),
        ("license", "all packages have one licence"),
        ("publish", "no package goes to a registry by accident"),
    ] {
        // This package replaces a third-party crate through `[patch]`, so it needs that crate's version.
        let exempt = key == "version" && package.name == "tonic-prost-build";
        if !exempt && !inherits(package.manifest.get("package").and_then(|table| table.get(key))) {
            violations.push(violation(package, format!("lacks `{key}.workspace = true`"), reason));
        }
    }
    if !inherits(package.manifest.get("lints")) {
        let problem = "lacks `[lints] workspace = true`".to_owned();
        violations.push(violation(package, problem, "all packages have the same lints"));
    }
    for section in ["dependencies", "dev-dependencies", "build-dependencies"] {
        let entries = package.manifest.get(section).and_then(toml::Value::as_table);
        for (name, entry) in entries.into_iter().flatten() {
            if !inherits(Some(entry)) {
                let problem = format!("[{section}] lacks `{name}.workspace = true`");
                violations.push(violation(
                    package,
                    problem,
                    "versions and features are set only in the root Cargo.toml",
                ));
            }
        }
    }
    let entry = match rules_for(&package.directory) {
        Some(rules) if rules.directory.is_empty() => "src/lib.rs",
        _ => "lib.rs",
    };
    if let Some(library) = &package.library
        && library != entry
    {
        let problem = format!("its library starts at `{library}`");
        violations.push(violation(
            package,
            problem,
            format!("a library starts at `{entry}`, so that directories nest without `src` in `src`"),
        ));
    }
    if workspace.license.as_deref() != Some("Apache-2.0") {
        let problem = format!("the workspace has the licence {:?}", workspace.license);
        violations.push(violation(package, problem, "LICENSE at the root is Apache-2.0"));
    }
}

/// The transitive dependencies of a package when it is built alone. A workspace build would add those of features that
/// other packages enable.
fn transitive(workspace_root: &Path, package: &str) -> anyhow::Result<BTreeSet<String>> {
    let tree =
        output(&mut cargo(workspace_root, &["tree", "--package", package, "--edges", "normal", "--prefix", "none"]))?;
    let names = tree.lines().filter_map(|line| line.split_whitespace().next());
    Ok(names.filter(|name| *name != package).map(str::to_owned).collect())
}

fn inherits(entry: Option<&toml::Value>) -> bool {
    entry.and_then(|entry| entry.get("workspace")).and_then(toml::Value::as_bool) == Some(true)
}

fn violation(package: &Package, problem: String, reason: impl Into<String>) -> Violation {
    Violation { package: package.name.clone(), problem, reason: reason.into() }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}\n    {}", self.package, self.problem, self.reason)
    }
}

#[cfg(test)]
mod tests;
