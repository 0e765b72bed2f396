//! The images of a node. It reaches no registry, so they are imported from archives.

use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
};

use serde_json::json;
use support::watchdog::Scratch;
use tools::process::command;

use super::Cluster;
use crate::programs;

/// The repository of the mcdns image in the manual.
pub const REPOSITORY: &str = "registry.example/mcdns";

/// The path of a file that `cargo xtask` has prepared.
pub fn artifact(name: &str) -> PathBuf {
    let folder = env::var_os("MCDNS_E2E_NODE_ARTIFACTS").expect("images; run this test with `cargo xtask e2e node::`");
    Path::new(&folder).join(name)
}

impl Cluster {
    /// Imports the [`artifact`] `archive` as a tag of [`REPOSITORY`].
    pub fn import_mcdns(&self, archive: &str, tag: &str) {
        self.import(&artifact(archive), &format!("--index-name {REPOSITORY}:{tag}"));
    }

    /// Imports an image that runs a statically linked program.
    pub(super) fn import_program(&self, image: &str, program: &Path, arguments: &[&str]) {
        let scratch = Scratch::new("image");
        let run = |program, arguments: &[&str]| programs::output(&mut command(scratch.path(), program, arguments));
        let name = program.file_name().and_then(|name| name.to_str()).expect("a file name");
        fs::copy(program, scratch.file(name)).expect("a copy");
        run("tar", &["-cf", "layer.tar", name]);
        let config = json!({
            "os": "linux",
            "architecture": run("dpkg", &["--print-architecture"]).trim(),
            "config": {"Entrypoint": [format!("/{name}")], "Cmd": arguments},
            "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", &run("sha256sum", &["layer.tar"])[..64])]},
        });
        let manifest = json!([{"Config": "config.json", "RepoTags": [image], "Layers": ["layer.tar"]}]);
        for (file, content) in [("config.json", config), ("manifest.json", manifest)] {
            fs::write(scratch.file(file), content.to_string()).expect("a file");
        }
        run("tar", &["-cf", "image.tar", "manifest.json", "config.json", "layer.tar"]);
        self.import(&scratch.file("image.tar"), "");
    }

    fn import(&self, archive: &Path, flags: &str) {
        let archive = File::open(archive).unwrap_or_else(|error| panic!("{}: {error}", archive.display()));
        programs::output(self.ctr(&format!("images import {flags} -")).stdin(archive));
    }
}
