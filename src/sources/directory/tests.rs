//! Tests of scanning a directory, and the fixture that the submodules share.

mod follow;
mod mutations;

use std::os::unix::fs::symlink;

use mcdns_model::ResourceKind;
use tempfile::TempDir;

use super::*;

/// A temporary directory of manifests, with `host/` and `members/`.
struct Tree {
    dir: TempDir,
}

impl Tree {
    fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        fs::create_dir_all(dir.path().join("fed/host")).expect("a directory");
        fs::create_dir_all(dir.path().join("fed/members")).expect("a directory");
        Self { dir }
    }

    fn root(&self) -> PathBuf {
        self.dir.path().join("fed")
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root().join(path)
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        fs::write(path, text).expect("a file");
    }

    fn open(&self) -> (Directory, FileBatch) {
        open(self.root(), Options::default()).expect("a directory")
    }
}

/// Reads a directory for the first time.
fn open(path: impl Into<PathBuf>, options: Options) -> Result<(Directory, FileBatch), OpenError> {
    let mut directory = Directory::new(path, options);
    let batch = directory.load()?;
    Ok((directory, batch))
}

fn domain(name: &str, zone: &str) -> String {
    format!(
        "apiVersion: multiclusterdns.kubefed.io/v1alpha1\nkind: Domain\nmetadata: {{name: {name}, namespace: fed}}\n\
         domain: {zone}\n"
    )
}

fn service(name: &str, ip: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Service\nmetadata:\n  name: {name}\n  namespace: shop\n  labels: \
         {{kubefed.io/managed: \"true\"}}\nstatus: {{loadBalancer: {{ingress: [{{ip: {ip}}}]}}}}\n"
    )
}

/// Observations as text: `+` for present, `-` for gone.
fn changes(batch: &FileBatch) -> Vec<String> {
    let sign = |observation: &Observation| if observation.object.is_some() { '+' } else { '-' };
    batch.observations.iter().map(|observation| format!("{}{}", sign(observation), observation.key)).collect()
}

/// Findings as text, without the directory that changes with every run.
fn finding_texts(batch: &FileBatch, tree: &Tree) -> Vec<String> {
    let prefix = format!("{}/", tree.root().display());
    batch.findings.iter().map(|finding| finding.to_string().replace(&prefix, "")).collect()
}

fn zone_of(batch: &FileBatch, name: &str) -> Option<String> {
    let observation = batch.observations.iter().find(|observation| &*observation.key.name == name)?;
    match &observation.object.as_ref()?.resource {
        Resource::Domain(domain) => Some(domain.domain.clone()),
        _ => None,
    }
}

#[test]
fn the_first_batch_lists_everything_and_the_next_only_what_changed() {
    let tree = Tree::new();
    tree.write("host/domains.yaml", &domain("galactic", "example.com"));
    tree.write("members/c1/deep/er/web.yaml", &service("web", "192.0.2.1"));
    tree.write("members/c1/.hidden/web.yaml", &service("hidden", "192.0.2.9"));
    tree.write("members/c1/.hidden.yaml", &service("hidden", "192.0.2.9"));
    tree.write("members/c1/notes.txt", "apiVersion: [");
    fs::create_dir(tree.path("members/c2")).expect("a directory");
    let (mut directory, batch) = tree.open();
    assert_eq!(changes(&batch), ["+Domain fed/galactic", "+member c1", "+Service shop/web in c1", "+member c2"]);
    assert!(batch.findings.is_empty() && batch.complete && !batch.lost, "{batch:?}");

    assert_eq!(changes(&directory.load().expect("a scan")), Vec::<String>::new());
    tree.write("members/c1/deep/er/web.yaml", &service("web", "192.0.2.2"));
    tree.write("members/c3/WEB.YML", &service("web", "192.0.2.3"));
    fs::remove_file(tree.path("host/domains.yaml")).expect("a file");
    assert_eq!(
        changes(&directory.load().expect("a scan")),
        ["-Domain fed/galactic", "+Service shop/web in c1", "+member c3", "+Service shop/web in c3"]
    );
}

#[test]
fn only_a_federation_directory_can_be_opened() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let try_open = |path: &Path| open(path, Options::default()).map(|_| ()).map_err(|error| error.to_string());
    let missing = dir.path().join("missing");
    assert_eq!(try_open(&missing), Err(format!("{} cannot be read", missing.display())));
    assert_eq!(
        try_open(dir.path()),
        Err(format!(
            "{} is not a federation directory: it has neither a folder `host` nor a folder `members`",
            dir.path().display()
        ))
    );
    let file = dir.path().join("file");
    fs::write(&file, "").expect("a file");
    assert_eq!(try_open(&file), Err(format!("{} is not a directory", file.display())));
}

#[test]
fn the_first_path_wins_and_the_second_takes_over() {
    let tree = Tree::new();
    tree.write("host/b.yaml", &domain("galactic", "b.example"));
    // Paths are compared bytewise and `-` sorts before `/`, so `a-x.yaml` takes precedence over `a/x.yaml`.
    tree.write("host/a/x.yaml", &domain("galactic", "a.example"));
    tree.write("host/a-x.yaml", &domain("galactic", "a-x.example"));
    let (mut directory, batch) = tree.open();
    assert_eq!(zone_of(&batch, "galactic").as_deref(), Some("a-x.example"));
    assert_eq!(
        finding_texts(&batch, &tree),
        [
            "host/a/x.yaml:1: warning[duplicate-object]: Domain fed/galactic: is also in host/a-x.yaml:1, which \
             takes precedence\n  help: keep one of them",
            "host/b.yaml:1: warning[duplicate-object]: Domain fed/galactic: is also in host/a-x.yaml:1, which \
             takes precedence\n  help: keep one of them",
        ]
    );
    fs::remove_file(tree.path("host/a-x.yaml")).expect("a file");
    let batch = directory.load().expect("a scan");
    assert_eq!(zone_of(&batch, "galactic").as_deref(), Some("a.example"));
    assert_eq!(batch.findings.len(), 1);
    fs::remove_file(tree.path("host/b.yaml")).expect("a file");
    let batch = directory.load().expect("a scan");
    assert!(batch.observations.is_empty() && batch.findings.is_empty(), "{batch:?}");
    // A path that takes precedence appears.
    tree.write("host/0.yaml", &domain("galactic", "0.example"));
    assert_eq!(zone_of(&directory.load().expect("a scan"), "galactic").as_deref(), Some("0.example"));
}

#[test]
fn invalid_files_and_objects_keep_their_last_valid_version() {
    let tree = Tree::new();
    let good = format!("{}---\n{}", domain("one", "one.example"), domain("two", "two.example"));
    tree.write("host/a.yaml", &good);
    tree.write("host/broken.json", "{\n  \"kind\": oops}");
    let (mut directory, batch) = tree.open();
    assert_eq!(changes(&batch), ["+Domain fed/one", "+Domain fed/two"]);
    assert_eq!(
        finding_texts(&batch, &tree),
        ["host/broken.json:2:11: error[syntax]: expected value\n  help: fix the file; until then its last good \
          objects, if any, stay"]
    );
    assert!(!batch.complete);

    tree.write("host/a.yaml", "kind: [\n");
    let batch = directory.load().expect("a scan");
    assert_eq!((changes(&batch), batch.findings.len()), (Vec::new(), 2));
    tree.write("host/a.yaml", &good.replace("domain: two.example", "domain: 2"));
    tree.write("host/broken.json", "null");
    let batch = directory.load().expect("a scan");
    assert_eq!(changes(&batch), Vec::<String>::new());
    assert_eq!(
        finding_texts(&batch, &tree),
        [
            "host/a.yaml:6: error[wrong-object]: Domain fed/two: domain: must be a string, not integer `2`; the object stays \
          as it was\n  help: put it in quotes"
        ]
    );
    tree.write("host/a.yaml", &good);
    let batch = directory.load().expect("a scan");
    assert_eq!((changes(&batch), batch.findings.len(), batch.complete), (Vec::new(), 0, true));
}

#[test]
fn an_unidentifiable_object_blocks_deletions_from_its_file() {
    let tree = Tree::new();
    let good = format!("{}---\n{}", domain("one", "one.example"), domain("two", "two.example"));
    tree.write("host/a.yaml", &good);
    let (mut directory, _) = tree.open();
    for (right, wrong) in
        [("{name: one,", "{name: one, annotations: {mcdns.io/release: 1},"), ("kind: Domain", "kind: Domian")]
    {
        tree.write("host/a.yaml", &good.replacen(right, wrong, 1));
        let batch = directory.load().expect("a scan");
        assert_eq!(changes(&batch), Vec::<String>::new());
        let finding_texts = finding_texts(&batch, &tree);
        assert!(
            finding_texts[0].contains("; what the file does not hold any more stays until this is right"),
            "{finding_texts:?}"
        );
    }
    tree.write("host/a.yaml", &domain("two", "two.example"));
    assert!(changes(&directory.load().expect("a scan")).contains(&"-Domain fed/one".to_owned()));
}

#[test]
fn a_moved_object_is_reported_and_unchanged_content_is_not() {
    let tree = Tree::new();
    tree.write("host/a.yaml", &domain("one", "one.example"));
    let (mut directory, _) = tree.open();
    tree.write("host/a.yaml", &format!("# again\n{}", domain("one", "one.example")));
    let batch = directory.load().expect("a scan");
    assert_eq!(changes(&batch), ["+Domain fed/one"]);
    let line = batch.observations[0].object.as_ref().and_then(|object| object.origin.as_ref()).map(|at| at.line);
    assert_eq!(line, Some(2));
    tree.write("host/a.yaml", &format!("#  else\n{}# end\n", domain("one", "one.example")));
    assert!(directory.load().expect("a scan").observations.is_empty());
}

#[test]
fn symlinks_are_followed_and_loops_are_reported() {
    let tree = Tree::new();
    tree.write("host/..2024/web.yaml", &domain("one", "one.example"));
    symlink("..2024", tree.path("host/..data")).expect("a link");
    symlink("..data/web.yaml", tree.path("host/web.yaml")).expect("a link");
    symlink("..", tree.path("host/loop")).expect("a link");
    symlink("self.yaml", tree.path("host/self.yaml")).expect("a link");
    symlink("nothing.yaml", tree.path("host/dangling.yaml")).expect("a link");
    let (_, batch) = tree.open();
    assert_eq!(changes(&batch), ["+Domain fed/one"]);
    let finding_texts = finding_texts(&batch, &tree);
    assert_eq!(finding_texts.len(), 3, "{finding_texts:#?}");
    assert!(
        finding_texts[0].starts_with("host/dangling.yaml: error[unreadable]: is a dangling link"),
        "{finding_texts:?}"
    );
    assert_eq!(finding_texts[1], "host/loop: warning[unreadable]: leads back to the directory itself, and is left out");
    assert!(finding_texts[2].starts_with("host/self.yaml: error[unreadable]: cannot be read: "), "{finding_texts:?}");
}

#[test]
fn unreadable_paths_keep_their_objects() {
    let tree = Tree::new();
    tree.write("host/a.yaml", &domain("one", "one.example"));
    tree.write("members/c1/web.yaml", &service("web", "192.0.2.1"));
    let (mut directory, _) = tree.open();
    fs::remove_file(tree.path("host/a.yaml")).expect("a file");
    symlink("a.yaml", tree.path("host/a.yaml")).expect("a link to itself");
    fs::rename(tree.path("members/c1"), tree.path("members/.c1")).expect("a directory");
    symlink("c1", tree.path("members/c1")).expect("a link to itself");
    let batch = directory.load().expect("a scan");
    assert_eq!((changes(&batch), batch.complete, batch.findings.len()), (Vec::new(), false, 2));
    fs::remove_file(tree.path("members/c1")).expect("a link");
    fs::rename(tree.path("members/.c1"), tree.path("members/c1")).expect("a directory");
    fs::remove_file(tree.path("host/a.yaml")).expect("a link");
    let batch = directory.load().expect("a scan");
    assert_eq!((changes(&batch), batch.complete), (vec!["-Domain fed/one".to_owned()], true));
}

#[test]
fn named_pipes_and_files_directly_in_members_are_skipped() {
    let tree = Tree::new();
    nix::unistd::mkfifo(&tree.path("host/pipe.yaml"), nix::sys::stat::Mode::S_IRWXU).expect("a named pipe");
    tree.write("members/c1.yaml", &service("web", "192.0.2.1"));
    let (_, batch) = tree.open();
    assert_eq!(
        finding_texts(&batch, &tree),
        [
            "host/pipe.yaml: warning[unreadable]: is not a regular file, and is left out",
            "members/c1.yaml: warning[misplaced]: is directly in `members`, and is left out\n  help: move it into \
             the folder of its cluster, members/<cluster>/",
        ]
    );
}

#[test]
fn recovered_objects_are_kept_for_invalid_files_and_deleted_for_missing_files() {
    let tree = Tree::new();
    tree.write("host/a.yaml", &domain("one", "one.example"));
    tree.write("host/b.yaml", &domain("two", "two.example"));
    tree.write("host/c.yaml", &domain("three", "three.example"));
    tree.write("members/c1/web.yaml", &service("web", "192.0.2.1"));
    let (_, batch) = tree.open();
    let known = batch.observations.into_iter().filter_map(|seen| Some((seen.key, seen.object?)));
    let mut known: Vec<_> = known.collect();
    known.push((ObjectKey::host(ResourceKind::Domain, "fed", "elsewhere"), known[0].1.clone()));
    if let Some((_, object)) = known.last_mut() {
        let origin = Some(Origin { file: "/other/host/x.yaml".into(), line: 1 });
        *object = Arc::new(Object { origin, ..Object::clone(object) });
    }

    tree.write("host/a.yaml", "kind: [");
    fs::remove_file(tree.path("host/b.yaml")).expect("a file");
    fs::remove_dir_all(tree.path("members/c1")).expect("a directory");
    let mut directory = Directory::new(tree.root(), Options::default());
    directory.recover(known);
    let batch = directory.load().expect("a scan");
    assert_eq!(
        changes(&batch),
        [
            "-Domain fed/elsewhere",
            "+Domain fed/one",
            "+Domain fed/three",
            "-Domain fed/two",
            "-member c1",
            "-Service shop/web in c1"
        ]
    );
    assert!(!batch.complete);
}

#[test]
fn paths_are_printed_as_given() {
    let tree = Tree::new();
    tree.write("host/a.yaml", &domain("one", "one.example"));
    let given = format!("{}/", tree.root().display());
    let (_, batch) = open(&given, Options::default()).expect("a directory");
    let origin = batch.observations[0].object.as_ref().and_then(|object| object.origin.clone());
    assert_eq!(origin.map(|origin| origin.file.to_string()), Some(format!("{given}host/a.yaml")));
}

#[test]
fn unsupported_kinds_are_counted_across_files() {
    let tree = Tree::new();
    tree.write("host/a.yaml", "apiVersion: v1\nkind: Secret\n---\napiVersion: v1\nkind: Secret\n");
    tree.write("members/c1/a.yaml", "apiVersion: v1\nkind: Secret\n---\napiVersion: apps/v1\nkind: Deployment\n");
    let (mut directory, batch) = tree.open();
    let counts =
        |batch: &FileBatch| batch.ignored.iter().map(|(kind, count)| format!("{count} {kind}")).collect::<Vec<_>>();
    assert_eq!(counts(&batch), ["1 apps/v1/Deployment", "3 v1/Secret"]);
    tree.write("host/a.yaml", "apiVersion: v1\nkind: Secret\n");
    fs::remove_file(tree.path("members/c1/a.yaml")).expect("a file");
    assert_eq!(counts(&directory.load().expect("a scan")), ["1 v1/Secret"]);
}

#[test]
fn diagnostics_identify_invalid_objects() {
    let root = tempfile::tempdir().expect("a directory");
    let object = |kind| {
        format!(
            "---\napiVersion: multiclusterdns.kubefed.io/v1alpha1\nkind: {kind}\nmetadata: {{name: a, namespace: b}}\n"
        )
    };
    fs::create_dir(root.path().join("host")).expect("a directory");
    fs::write(root.path().join("host/a.yaml"), ["Domain", "Domian"].map(object).concat()).expect("a file");
    let (directory, batch) = open(root.path(), Options::default()).expect("a federation");
    let diagnostics = directory.findings();
    assert_eq!(diagnostics, batch.findings);
    assert_eq!(diagnostics[0].refused_domain().expect("a Domain").to_string(), "b/a");
    assert_eq!(diagnostics[1].subject.as_ref().expect("a subject").name(), Some(("b", "a")));
}

#[test]
fn an_empty_file_is_reported_and_deletes_nothing() {
    for (text, is_blank) in [("", true), ("\u{feff}\r\n", true), ("# none\n---\n", false)] {
        let tree = Tree::new();
        tree.write("host/a.yaml", text);
        let (mut directory, batch) = tree.open();
        let expected = "host/a.yaml: error[syntax]: the file is empty\n  help: write it again, or delete it if nothing \
                        is intended";
        assert_eq!(finding_texts(&batch, &tree), is_blank.then_some(expected).as_slice());
        tree.write("host/a.yaml", &domain("one", "one.example"));
        assert_eq!(directory.load().expect("a scan").findings, []);
        tree.write("host/a.yaml", text);
        let batch = directory.load().expect("a scan");
        assert_eq!((changes(&batch), batch.findings.len(), batch.complete), (Vec::new(), 1, false));
    }
}

#[test]
fn appended_exports_get_the_advice_to_separate_them() {
    let tree = Tree::new();
    tree.write("host/a.yaml", &"apiVersion: v1\nitems: []\nkind: List\n".repeat(2));
    let expected = "host/a.yaml:4:1: error[syntax]: the key `apiVersion` appears twice\n  help: put a line with `---` \
                    between two objects";
    assert!(finding_texts(&tree.open().1, &tree)[0].starts_with(expected));
}

#[test]
fn a_misspelt_field_deletes_no_records() {
    let tree = Tree::new();
    let good = "apiVersion: externaldns.k8s.io/v1alpha1\nkind: DNSEndpoint\nmetadata: {name: a}\n\
                spec: {endpoints: [{dnsName: a.example, recordType: A, targets: [192.0.2.1]}]}\n";
    tree.write("host/a.yaml", good);
    let (mut directory, _) = tree.open();
    for (right, wrong) in [("endpoints", "endpoint"), ("targets", "target")] {
        tree.write("host/a.yaml", &good.replace(right, wrong));
        let batch = directory.load().expect("a scan");
        assert_eq!(changes(&batch), Vec::<String>::new());
        let expected = format!("has no effect; the object stays as it was\n  help: did you mean `{right}`?");
        assert!(finding_texts(&batch, &tree)[0].ends_with(&expected), "{:?}", batch.findings);
    }
}

#[test]
fn objects_under_paths_that_are_not_read_are_reported() {
    let tree = Tree::new();
    let object = domain("one", "one.example");
    for path in ["records.yaml", "host/a.yaml.txt", "members/c1/export", "host/a.yaml.bak", "README.md"] {
        tree.write(path, &object);
    }
    tree.write("settings.yaml", "version: 1\n");
    tree.write("kubeconfig", "apiVersion: v1\nkind: Config\n");
    tree.write("zones/example.com.zone", "@ SOA a b 1 2 3 4 5\n");
    tree.write("member/c2/.keep", "");
    let (mut directory, batch) = tree.open();
    let ending = "warning[misplaced]: holds objects but does not end with .yaml, .yml or .json, and is left out";
    assert_eq!(
        finding_texts(&batch, &tree),
        [
            &format!("host/a.yaml.txt: {ending}\n  help: rename it to a.yaml"),
            "member: warning[misplaced]: is not a folder that is read\n  help: did you mean `members`?",
            &format!("members/c1/export: {ending}\n  help: rename it to export.yaml"),
            "records.yaml: warning[misplaced]: holds objects but is outside `host` and `members`, and is left out\n  \
             help: move it into host/ or members/<cluster>/",
        ]
    );
    fs::rename(tree.path("records.yaml"), tree.path("host/records.yaml")).expect("a file");
    let batch = directory.load().expect("a scan");
    assert_eq!((changes(&batch), batch.findings.len()), (vec!["+Domain fed/one".to_owned()], 3));
}

#[test]
fn links_that_multiply_paths_stop_only_their_own_cluster() {
    let tree = Tree::new();
    tree.write("members/c1/web.yaml", &service("web", "192.0.2.1"));
    tree.write("members/c2/web.yaml", &service("web", "192.0.2.2"));
    for number in 3..20 {
        symlink("c2", tree.path(&format!("members/c{number}"))).expect("a link");
    }
    let (mut directory, batch) = tree.open();
    assert_eq!(batch.findings, [], "members may share a directory");
    for depth in 0..30 {
        let dir = tree.path(&format!("members/c1/{}", "d/".repeat(depth)));
        fs::create_dir(dir.join("d")).expect("a directory");
        for link in ["a", "b"] {
            symlink("d", dir.join(link)).expect("a link");
        }
    }
    fs::remove_file(tree.path("members/c1/web.yaml")).expect("a file");
    tree.write("host/a.yaml", &domain("one", "one.example"));
    let batch = directory.load().expect("a scan");
    assert_eq!(changes(&batch), ["+Domain fed/one"]);
    let finding_texts = finding_texts(&batch, &tree);
    assert!(
        matches!(&finding_texts[..], [only] if only.starts_with("members/c1: error[unreadable]: is not read: links"))
    );
}

#[test]
fn too_many_entries_and_a_huge_file_are_refused() {
    let tree = Tree::new();
    fs::File::create(tree.path("host/huge.yaml")).and_then(|huge| huge.set_len(file::MAX_FILE + 1)).expect("a file");
    for number in 0..1000 {
        tree.write(&format!(".shared/.{number}"), "");
    }
    for number in 100..350 {
        symlink("../.shared", tree.path(&format!("members/c{number}"))).expect("a link");
    }
    let messages: Vec<String> = tree.open().1.findings.into_iter().map(|one| one.message).collect();
    assert_eq!(
        messages,
        [
            "cannot be read: it is larger than 256 MiB; split it",
            "is not read: the directory has more than 250000 files and folders"
        ]
    );
}
