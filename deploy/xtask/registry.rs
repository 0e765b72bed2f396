//! Pushes container images to OCI registries with the `crane` CLI, and runs a local registry for tests.

use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use crate::{
    dist::{REVISION, VERSION},
    process::{command, output, run},
};

const START_LIMIT: Duration = Duration::from_secs(30);

/// A `crane` command. It uses the credentials of `docker login`.
pub(crate) fn crane(arguments: &[&str]) -> Result<Command> {
    Ok(command(Path::new("."), &tools::CRANE.provide()?.to_string_lossy(), arguments))
}

/// An unpacked image archive.
#[derive(Debug)]
pub(crate) struct Image {
    layout: TempDir,
    architecture: String,
    pub(crate) commit: String,
}

impl Image {
    pub(crate) fn open(archive: &Path) -> Result<Self> {
        let layout = tempfile::tempdir()?;
        output(command(layout.path(), "tar", &["-xf"]).arg(archive))?;
        let invalid = || format!("{} is not an image of mcdns", archive.display());
        let index: Value = serde_json::from_slice(&fs::read(layout.path().join("index.json")).with_context(invalid)?)?;
        let text = |path: &str| index["manifests"][0].pointer(path)?.as_str().map(str::to_owned);
        let architecture = text("/platform/architecture").with_context(invalid)?;
        Ok(Self { layout, architecture, commit: text(&format!("/annotations/{REVISION}")).with_context(invalid)? })
    }

    /// Pushes the image with the tag `VERSION-ARCHITECTURE`, and returns its reference.
    pub(crate) fn push(&self, repository: &str) -> Result<String> {
        let reference = format!("{repository}:{VERSION}-{}", self.architecture);
        run(crane(&["push"])?.arg(self.layout.path()).arg(&reference))?;
        Ok(reference)
    }
}

/// Pushes each image, and an index of them with the tag `VERSION`.
pub(crate) fn push_all(images: &[Image], repository: &str) -> Result<()> {
    let mut index = crane(&["index", "append", "--tag", &format!("{repository}:{VERSION}")])?;
    for image in images {
        index.arg("--manifest").arg(image.push(repository)?);
    }
    run(&mut index)
}

/// A registry on loopback that keeps its content in memory, and stops when dropped.
#[derive(Debug)]
pub(crate) struct Loopback {
    server: Child,
    address: SocketAddr,
}

impl Loopback {
    pub(crate) fn start() -> Result<Self> {
        let mut serve = crane(&["registry", "serve", "--address"])?;
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        // Standard error is discarded, because the server logs every request there.
        let server = serve.arg(address.to_string()).stderr(Stdio::null()).spawn()?;
        let (registry, started) = (Self { server, address }, Instant::now());
        while TcpStream::connect(address).is_err() {
            ensure!(started.elapsed() < START_LIMIT, "`crane registry serve` did not open {address}");
            thread::sleep(Duration::from_millis(50));
        }
        Ok(registry)
    }

    /// A repository for the image.
    pub(crate) fn repository(&self) -> String {
        format!("{}/mcdns", self.address)
    }
}

impl Drop for Loopback {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}
