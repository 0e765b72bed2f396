//! The container image, built without a container engine.
//!
//! `deploy/image/Containerfile` remains the only definition of the image. This module runs the same build script, and
//! turns the last stage of that file into a single-layer archive in the OCI image layout. The same binary and CA
//! certificates always give the same digest.

use std::{
    collections::BTreeMap,
    env::consts::ARCH,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};

use crate::{
    console::say,
    dist::{Binary, Options, REVISION, VERSION},
    process::{command, output, run, target},
    registry::{self, Image, Loopback},
};

const CONTAINERFILE: &str = "deploy/image/Containerfile";
/// The demo manifests that the image serves during its smoke test.
const FEDERATION: &str = "deploy/demo/two-regions";
/// The end of the file name of an image.
pub(crate) const SUFFIX: &str = ".oci.tar";
/// Makes the output of `tar` independent of the time and the umask.
const TAR: [&str; 4] = ["--format=ustar", "--mtime=@0", "--mode=u=rwX,go=rX,a-s", "--numeric-owner"];
const ROOT: &str = "0:0";

/// The last stage of a container file.
#[derive(Debug, Default, PartialEq, Eq)]
struct Stage {
    from: String,
    copies: Vec<CopyInstruction>,
    user: String,
    ports: Vec<String>,
    entrypoint: String,
}

/// A file or an empty directory that a stage copies.
#[derive(Debug, PartialEq, Eq)]
struct CopyInstruction {
    from: String,
    to: String,
    /// `UID:GID`.
    owner: String,
}

/// `cargo xtask image`: writes the image of a `release` build, and pushes it to `repository` if there is one.
pub(crate) fn build(workspace_root: &Path, options: &Options, repository: Option<&str>) -> Result<()> {
    ensure!(cfg!(target_os = "linux"), "this needs Linux; elsewhere, run `docker build --file {CONTAINERFILE} .`");
    let directory = Path::new(&target(workspace_root)?).join("image");
    let archive = write(workspace_root, &Binary::provide(workspace_root, options, "release")?, &directory)?;
    say(format_args!("wrote {}", archive.display()));
    if options.check {
        let registry = Loopback::start()?;
        check(workspace_root, &Image::open(&archive)?.push(&registry.repository())?)?;
    }
    if let Some(repository) = repository {
        registry::push_all(&[Image::open(&archive)?], repository)?;
        say(format_args!("pushed {repository}:{VERSION}"));
    }
    Ok(())
}

/// Builds the statically linked Linux binary.
pub(crate) fn build_static(workspace_root: &Path, architecture: &str, profile: &str) -> Result<PathBuf> {
    let target = target(workspace_root)?;
    let out = Path::new(&target).join("image").join(architecture);
    let mut build = command(workspace_root, "deploy/image/build.sh", &[architecture, profile]);
    run(build.arg(&out).env("CARGO_TARGET_DIR", &target))?;
    Ok(out.join("mcdns"))
}

/// Returns the licence notices of the linked libraries.
pub(crate) fn notices(workspace_root: &Path) -> Result<String> {
    output(&mut command(workspace_root, "deploy/image/notices.sh", &[]))
}

/// The architecture of this machine, as images name it.
pub(crate) fn architecture() -> Result<&'static str> {
    match ARCH {
        "x86_64" => Ok("amd64"),
        "aarch64" => Ok("arm64"),
        other => bail!("there is no image for {other}"),
    }
}

/// Writes the image of `binary` to `directory`, and returns its path.
pub(crate) fn write(workspace_root: &Path, binary: &Binary, directory: &Path) -> Result<PathBuf> {
    let text = fs::read_to_string(workspace_root.join(CONTAINERFILE))
        .with_context(|| format!("cannot read {CONTAINERFILE}"))?;
    let mut stage = last_stage(&text)?;
    ensure!(stage.from == "scratch", "the image must start from scratch, not from {}", stage.from);
    ensure!(
        stage.user.split(':').next().is_some_and(|user| user.parse::<u32>().is_ok_and(|user| user > 0)),
        "runAsNonRoot needs a numeric user other than 0, not `{}`",
        stage.user
    );
    for from in &binary.libraries {
        let to = library_destination(from, &binary.libraries);
        stage.copies.push(CopyInstruction { from: from.clone(), to, owner: ROOT.to_owned() });
    }

    let scratch = tempfile::tempdir()?;
    let (root, layout) = (scratch.path().join("root"), scratch.path().join("layout"));
    fs::create_dir_all(layout.join("blobs/sha256"))?;
    write_layer(workspace_root, &stage, &binary.path, &root, &layout.join("layer"))?;
    let uncompressed = sha256(&layout, "layer")?;
    run(&mut command(&layout, "gzip", &["--no-name", "layer"]))?;
    let layer = add_blob(&layout, "layer.gz", "layer.v1.tar+gzip")?;
    let add_json = |kind: &str, content: Value| {
        fs::write(layout.join(kind), content.to_string())?;
        add_blob(&layout, kind, &format!("{kind}.v1+json"))
    };
    let version = &binary.version;
    let ports: BTreeMap<_, _> = stage.ports.iter().map(|port| (port, json!({}))).collect();
    let config = json!({
        "architecture": architecture()?,
        "os": "linux",
        "config": {
            "User": stage.user,
            "Entrypoint": [stage.entrypoint],
            // Container engines set this default `PATH` when they build; `kubectl exec POD -- mcdns` relies on it.
            "Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],
            "ExposedPorts": ports,
            "Labels": {"org.opencontainers.image.version": version, REVISION: binary.commit},
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{uncompressed}")]},
    });
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": add_json("config", config)?,
        "layers": [layer],
    });
    let mut manifest = add_json("manifest", manifest)?;
    manifest["platform"] = json!({"architecture": architecture()?, "os": "linux"});
    manifest["annotations"] = json!({
        "org.opencontainers.image.ref.name": format!("mcdns:{version}"),
        // The kubelet looks an image up by its fully qualified name, and containerd does not qualify names on import.
        "io.containerd.image.name": format!("docker.io/library/mcdns:{version}"),
        REVISION: binary.commit,
    });
    fs::write(layout.join("index.json"), json!({"schemaVersion": 2, "manifests": [manifest]}).to_string())?;
    fs::write(layout.join("oci-layout"), json!({"imageLayoutVersion": "1.0.0"}).to_string())?;

    fs::create_dir_all(directory)?;
    let archive = directory.join(format!("mcdns-{version}-linux-{}{SUFFIX}", architecture()?));
    let mut tar = command(&layout, "tar", &TAR);
    tar.args(["--owner=0", "--group=0", "--sort=name", "-cf"]).arg(&archive);
    output(tar.args(["oci-layout", "index.json", "blobs"]))?;
    Ok(archive)
}

/// Returns the path of a shared library in the image. Without `ld.so.cache`, the loader searches only its built-in
/// directories, so all libraries go beside libc. The binary names the loader itself by its full path.
fn library_destination(library: &str, all: &[String]) -> String {
    let libc_directory = all.iter().find_map(|file| file.strip_suffix("/libc.so.6"));
    match (libc_directory, library.rsplit_once('/')) {
        (Some(directory), Some((_, name))) if !name.starts_with("ld-") => format!("{directory}/{name}"),
        _ => library.to_owned(),
    }
}

/// Copies the files of `stage` to `root`, and archives them with their owners in `layer`.
fn write_layer(workspace_root: &Path, stage: &Stage, binary: &Path, root: &Path, layer: &Path) -> Result<()> {
    let mut owners = BTreeMap::new();
    for CopyInstruction { from, to, owner } in &stage.copies {
        let name = Path::new(to.trim_start_matches('/'));
        let file = root.join(name);
        fs::create_dir_all(file.parent().unwrap_or(root))?;
        match from.as_str() {
            "/out/state" => fs::create_dir(file),
            "/out/mcdns" => fs::copy(binary, file).map(drop),
            "/out/LICENSE" => fs::copy(workspace_root.join("LICENSE"), file).map(drop),
            "/out/THIRD-PARTY-NOTICES" => fs::write(file, notices(workspace_root)?),
            other => fs::copy(other, file).map(drop),
        }
        .with_context(|| format!("cannot copy {from} into the image"))?;
        for parent in name.ancestors().filter(|parent| parent.file_name().is_some()) {
            owners.entry(parent).or_insert(ROOT);
        }
        owners.insert(name, owner);
    }
    for (name, owner) in owners {
        let (user, group) = owner.split_once(':').with_context(|| format!("the owner {owner} is not UID:GID"))?;
        let mut tar = command(root, "tar", &TAR);
        output(tar.args(["--no-recursion", "--owner", user, "--group", group, "-rf"]).arg(layer).arg(name))?;
    }
    Ok(())
}

/// Moves the file `name` among the blobs of `layout`, and returns its descriptor.
fn add_blob(layout: &Path, name: &str, kind: &str) -> Result<Value> {
    let (digest, size) = (sha256(layout, name)?, fs::metadata(layout.join(name))?.len());
    fs::rename(layout.join(name), layout.join("blobs/sha256").join(&digest))?;
    let media_type = format!("application/vnd.oci.image.{kind}");
    Ok(json!({"mediaType": media_type, "digest": format!("sha256:{digest}"), "size": size}))
}

fn sha256(directory: &Path, name: &str) -> Result<String> {
    let line = output(&mut command(directory, "sha256sum", &[name]))?;
    Ok(line.split(' ').next().unwrap_or_default().to_owned())
}

/// Pulls the image `reference`, and runs its entry point in new namespaces with only the files of the image.
pub(crate) fn check(workspace_root: &Path, reference: &str) -> Result<()> {
    let platform = format!("--platform=linux/{}", architecture()?);
    run(&mut registry::crane(&["validate", "--remote", reference])?)?;
    let config: Value = serde_json::from_str(&output(&mut registry::crane(&["config", &platform, reference])?)?)?;
    let entrypoint = config["config"]["Entrypoint"][0].as_str().context("the image has no entry point")?;
    let root = tempfile::tempdir()?;
    let files = root.path().join("files.tar");
    run(registry::crane(&["export", &platform, reference])?.arg(&files))?;
    run(command(root.path(), "tar", &["--no-same-owner", "-xf"]).arg(&files))?;
    fs::remove_file(files)?;
    let namespaces = ["--user", "--map-root-user", "--mount", "--net", "--pid", "--fork", "--kill-child"];
    let mut check = command(workspace_root, "unshare", &namespaces);
    run(check.arg("deploy/image/check.sh").arg(root.path()).args([entrypoint, FEDERATION]))
        .context("the image does not run")
}

fn last_stage(text: &str) -> Result<Stage> {
    let mut stage = Stage::default();
    for line in text.replace("\\\n", " ").lines() {
        let (flags, words): (Vec<&str>, Vec<&str>) = line.split_whitespace().partition(|word| word.starts_with("--"));
        match &words[..] {
            ["FROM", from, ..] => stage = Stage { from: (*from).to_owned(), ..Stage::default() },
            ["COPY", from, to] => {
                let owner = flags.iter().find_map(|flag| flag.strip_prefix("--chown=")).unwrap_or(ROOT).to_owned();
                stage.copies.push(CopyInstruction { from: (*from).to_owned(), to: (*to).to_owned(), owner });
            }
            ["USER", user] => (*user).clone_into(&mut stage.user),
            ["EXPOSE", ports @ ..] => stage.ports.extend(ports.iter().map(ToString::to_string)),
            ["ENTRYPOINT", entrypoint] => {
                let words: Vec<String> = serde_json::from_str(entrypoint).context("ENTRYPOINT is not a JSON list")?;
                stage.entrypoint = words.into_iter().next().context("ENTRYPOINT is empty")?;
            }
            _ => {}
        }
    }
    ensure!(!stage.entrypoint.is_empty(), "{CONTAINERFILE} has no ENTRYPOINT");
    Ok(stage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_go_where_the_loader_finds_them_without_its_cache() {
        let all = ["/opt/lib/libgcc_s.so.1", "/lib/arch/libc.so.6", "/lib64/ld-linux.so.2"].map(str::to_owned);
        let destinations = all.each_ref().map(|library| library_destination(library, &all));
        assert_eq!(destinations, ["/lib/arch/libgcc_s.so.1", "/lib/arch/libc.so.6", "/lib64/ld-linux.so.2"]);
    }

    #[test]
    fn the_last_stage_is_read_as_a_builder_reads_it() {
        let text = "FROM --platform=x rust AS build\nCOPY . .\nUSER root\nFROM scratch\n\
            COPY --from=build --chown=1:1 /out/a \\\n  /b\nUSER 65532:65532\nEXPOSE 53/udp\nENTRYPOINT [\"/b\"]\n";
        let expected = Stage {
            from: "scratch".to_owned(),
            copies: vec![CopyInstruction { from: "/out/a".to_owned(), to: "/b".to_owned(), owner: "1:1".to_owned() }],
            user: "65532:65532".to_owned(),
            ports: vec!["53/udp".to_owned()],
            entrypoint: "/b".to_owned(),
        };
        assert_eq!(last_stage(text).expect("a stage"), expected);
    }

    #[test]
    fn the_build_script_produces_every_file_that_is_copied() {
        let workspace_root = crate::workspace_root().unwrap();
        let stage =
            last_stage(&fs::read_to_string(workspace_root.join(CONTAINERFILE)).expect("the file")).expect("a stage");
        let script = fs::read_to_string(workspace_root.join("deploy/image/build.sh")).expect("the script");
        let made: Vec<&str> = stage.copies.iter().filter_map(|copy| copy.from.strip_prefix("/out/")).collect();
        assert!(made.contains(&"mcdns"), "{made:?}");
        for name in made {
            assert!(script.contains(&format!("\"$folder/{name}\"")), "build.sh does not make {name}");
        }
        assert!(stage.copies.iter().any(|copy| copy.to == stage.entrypoint), "{stage:?}");
    }

    #[test]
    fn the_image_is_reproducible_and_its_user_owns_only_the_writable_directories() {
        let (workspace_root, scratch) = (crate::workspace_root().unwrap(), tempfile::tempdir().unwrap());
        let binary = Binary {
            path: workspace_root.join("deploy/image/build.sh"),
            version: VERSION.into(),
            commit: "abc1234".into(),
            libraries: vec![],
        };
        let [first, second] =
            ["a", "b"].map(|directory| write(&workspace_root, &binary, &scratch.path().join(directory)).unwrap());
        assert!(fs::read(&first).unwrap() == fs::read(second).unwrap(), "two builds differ");

        let read = |name: &str| output(command(&workspace_root, "tar", &["-xOf"]).arg(&first).arg(name)).unwrap();
        let blob = |descriptor: &Value| format!("blobs/{}", descriptor["digest"].as_str().unwrap().replace(':', "/"));
        let index: Value = serde_json::from_str(&read("index.json")).unwrap();
        let manifest: Value = serde_json::from_str(&read(&blob(&index["manifests"][0]))).unwrap();
        let mut list = command(&workspace_root, "sh", &["-c", r#"tar -xOf "$0" "$1" | tar --numeric-owner -tvz"#]);
        let list = output(list.arg(&first).arg(blob(&manifest["layers"][0]))).unwrap();
        let owned = list.lines().filter(|line| line.starts_with("drwxr-xr-x 65532/65532 "));
        assert_eq!(owned.filter_map(|line| line.rsplit(' ').next()).collect::<Vec<_>>(), ["tmp/", "var/lib/mcdns/"]);
        assert!(list.lines().any(|line| line.starts_with("-rwxr-xr-x 0/0 ") && line.ends_with("/bin/mcdns")), "{list}");
        assert!(list.contains("doc/mcdns/LICENSE") && list.contains("doc/mcdns/THIRD-PARTY-NOTICES"), "{list}");
    }

    #[test]
    fn the_notices_cover_linked_and_bundled_code_but_no_test_library() {
        let notices = notices(&crate::workspace_root().unwrap()).unwrap();
        for part in ["= tokio-1.", "= kube-client-", "jemalloc/COPYING", "Rust standard library", "GNU LESSER"] {
            assert!(notices.contains(part), "{part}");
        }
        for part in ["= proptest-", "= mcdns-", ".cargo/registry"] {
            assert!(!notices.contains(part), "{part}");
        }
    }
}
