//! Tests the dependency rules with synthetic workspaces.

use super::*;

const MANIFEST: &str = r"
[package]
version.workspace = true
edition.workspace = true
rust-version.workspace = true
license.workspace = true
publish.workspace = true
[lints]
workspace = true
";

/// A valid package in `directory`, without dependencies.
fn package(directory: &str) -> Package {
    Package {
        name: name_of(directory),
        directory: directory.to_owned(),
        library: Some(if directory.is_empty() { "src/lib.rs" } else { "lib.rs" }.to_owned()),
        uses: Vec::new(),
        transitive: BTreeSet::new(),
        manifest: MANIFEST.parse().expect("the manifest is TOML"),
    }
}

fn name_of(directory: &str) -> String {
    format!("mcdns-{}", directory.replace('/', "-"))
}

/// Adds a dependency on a third-party crate or, if `name` is a directory, on a workspace crate.
fn with(mut package: Package, kind: DependencyKind, name: &str) -> Package {
    let name = if name.contains('/') { name_of(name) } else { name.to_owned() };
    package.uses.push(graph::Dependency { name, kind });
    package
}

fn violations(packages: Vec<Package>) -> Vec<String> {
    let workspace = Workspace { packages, license: Some("Apache-2.0".to_owned()) };
    check(&workspace).iter().map(ToString::to_string).collect()
}

/// Asserts that there is exactly one violation, and returns it.
fn only_violation(packages: Vec<Package>) -> String {
    let found = violations(packages);
    assert_eq!(found.len(), 1, "{found:#?}");
    found.into_iter().next().unwrap_or_default()
}

#[test]
fn allowed_dependencies_pass() {
    let core = || package("src/model");
    let root = with(with(package(""), DependencyKind::Normal, "src/serve"), DependencyKind::Normal, "clap");
    let serve = with(with(package("src/serve"), DependencyKind::Normal, "src/model"), DependencyKind::Normal, "tokio");
    let route53 = with(
        with(package("providers/route53"), DependencyKind::Normal, "src/publish"),
        DependencyKind::Normal,
        "aws-sdk-route53",
    );
    let publish = with(package("src/publish"), DependencyKind::Normal, "src/model");
    assert_eq!(violations(vec![root, core(), serve, publish, route53]), Vec::<String>::new());
}

#[test]
fn the_core_with_a_runtime_is_refused_with_the_edge_and_the_reason() {
    let found = only_violation(vec![with(package("src/model"), DependencyKind::Normal, "tokio")]);
    assert!(found.contains("uses tokio (in production code)"), "{found}");
    assert!(found.contains("a pure crate has no runtime"), "{found}");
}

#[test]
fn a_pattern_covers_a_family_of_crates() {
    let found = only_violation(vec![with(package("src/serve"), DependencyKind::Build, "aws-config")]);
    assert!(found.contains("aws-config (in a build script)"), "{found}");
}

#[test]
fn bans_do_not_apply_to_dev_dependencies() {
    assert_eq!(violations(vec![with(package("src/model"), DependencyKind::Development, "rand")]), Vec::<String>::new());
}

#[test]
fn transitive_dependencies_of_pure_crates_are_checked() {
    let mut core = package("src/model");
    core.transitive.insert("mio".to_owned());
    let found = only_violation(vec![core]);
    assert!(found.contains("reaches mio; `cargo tree -p mcdns-src-model -e normal -i mio`"), "{found}");
}

#[test]
fn every_test_may_use_the_pure_crates() {
    let uses = |kind| vec![with(package("src/crds"), kind, "src/engine"), package("src/engine")];
    assert_eq!(violations(uses(DependencyKind::Development)), Vec::<String>::new());
    assert!(only_violation(uses(DependencyKind::Normal)).contains("src/crds uses src/engine"));
}

#[test]
fn sources_may_not_depend_on_the_server() {
    let found =
        only_violation(vec![with(package("src/sources"), DependencyKind::Normal, "src/serve"), package("src/serve")]);
    assert!(found.contains("src/sources uses src/serve"), "{found}");
    assert!(found.contains("src/engine, src/crds, src/skydns"), "{found}");
}

#[test]
fn providers_may_not_depend_on_each_other() {
    let etcd = with(package("providers/etcd"), DependencyKind::Normal, "providers/memory");
    let found = only_violation(vec![etcd, package("providers/memory")]);
    assert!(found.contains("providers/* uses providers/*"), "{found}");
}

#[test]
fn test_crates_may_only_be_dev_dependencies() {
    let support = || package("tests/support");
    assert_eq!(
        violations(vec![with(package(""), DependencyKind::Development, "tests/support"), support()]),
        Vec::<String>::new()
    );
    let found = only_violation(vec![with(package(""), DependencyKind::Normal, "tests/support"), support()]);
    assert!(found.contains("must not be shipped"), "{found}");
}

#[test]
fn a_directory_without_rules_is_refused() {
    let found = only_violation(vec![package("src/extras")]);
    assert!(found.contains("`src/extras` has no dependency rules"), "{found}");
    let found = only_violation(vec![package("providers/etcd/wire")]);
    assert!(found.contains("has no dependency rules"), "{found}");
}

#[test]
fn a_manifest_that_does_not_inherit_is_refused_line_by_line() {
    let mut core = package("src/model");
    core.manifest = "[package]\nversion = \"1.0.0\"\n[dependencies]\nserde = \"1\"\n".parse().expect("TOML");
    let found = violations(vec![core]);
    assert_eq!(found.len(), 7, "{found:#?}");
    assert!(found.iter().any(|violation| violation.contains("`[lints] workspace = true`")), "{found:#?}");
    assert!(found.iter().any(|violation| violation.contains("`serde.workspace = true`")), "{found:#?}");
}

#[test]
fn a_nested_src_directory_is_refused() {
    let mut core = package("src/model");
    core.library = Some("src/lib.rs".to_owned());
    assert!(only_violation(vec![core]).contains("its library starts at `src/lib.rs`"));
}

#[test]
fn metadata_gives_directories_kinds_and_the_library() {
    let metadata = r#"{"workspace_root": "/w", "packages": [
        {"name": "mcdns", "license": "Apache-2.0", "manifest_path": "/w/Cargo.toml", "dependencies": [], "targets": []},
        {"name": "mcdns-model", "license": "Apache-2.0", "manifest_path": "/w/src/model/Cargo.toml",
         "dependencies": [{"name": "serde", "kind": null}, {"name": "insta", "kind": "dev"}, {"name": "cc", "kind": "build"}],
         "targets": [{"kind": ["test"], "src_path": "/w/src/model/tests/zones.rs"},
                     {"kind": ["lib"], "src_path": "/w/src/model/lib.rs"}]}]}"#;
    let workspace = Workspace::parse(metadata, |_| Ok(MANIFEST.to_owned())).expect("the metadata is read");
    assert_eq!(workspace.license.as_deref(), Some("Apache-2.0"));
    let [root, core] = &workspace.packages[..] else { panic!("{workspace:#?}") };
    assert_eq!((root.directory.as_str(), root.library.as_deref()), ("", None));
    assert_eq!((core.directory.as_str(), core.library.as_deref()), ("src/model", Some("lib.rs")));
    let kinds: Vec<_> = core.uses.iter().map(|dependency| (dependency.name.as_str(), dependency.kind)).collect();
    assert_eq!(
        kinds,
        [("serde", DependencyKind::Normal), ("insta", DependencyKind::Development), ("cc", DependencyKind::Build)]
    );
}

#[test]
fn metadata_of_another_form_is_an_error() {
    assert!(Workspace::parse("{}", |_| Ok(String::new())).is_err());
}
