//! `cargo xtask publish`: pushes the images of all architectures and the chart, and creates the release.

use std::{path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use clap::Args;

use crate::{
    console::say,
    dist::{self, ARTIFACTS, REVISION, VERSION},
    image,
    process::{self, command, output, target},
    registry::{self, Image, Loopback},
};

/// Where to publish.
#[derive(Debug, Clone, Args)]
pub(crate) struct Options {
    /// Repository of the image, as REGISTRY/PATH. The chart goes to REGISTRY/PATH/charts/mcdns.
    #[arg(value_parser = parse_repository)]
    repository: String,
    /// Also create a GitHub release of this tag with `gh`, and attach the artifacts. The tag must be `vVERSION`.
    #[arg(long, value_name = "TAG", value_parser = parse_tag)]
    github_release: Option<String>,
}

/// Publishes the artifacts in `target/dist-artifacts`, which may come from several machines.
pub(crate) fn run(workspace_root: &Path, options: &Options) -> Result<()> {
    let out = Path::new(&target(workspace_root)?).join(ARTIFACTS);
    push(workspace_root, &out, &options.repository)?;
    let files = dist::write_checksums(&out)?;
    if let Some(tag) = &options.github_release {
        let create = ["release", "create", tag, "--verify-tag", "--title", tag, "--generate-notes"];
        process::run(command(workspace_root, "gh", &create).args(files.iter().map(|file| out.join(file))))?;
    }
    say(format_args!("published {0}:{VERSION} and oci://{0}/charts/mcdns", options.repository));
    Ok(())
}

/// Publishes `out` to a registry on loopback, then renders the chart and runs the image from there.
pub(crate) fn check(workspace_root: &Path, out: &Path, commit: &str) -> Result<()> {
    let registry = Loopback::start()?;
    let repository = registry.repository();
    push(workspace_root, out, &repository)?;
    let (reference, chart) = (format!("{repository}:{VERSION}"), format!("oci://{repository}/charts/mcdns"));
    let read = |arguments: &[&str]| output(helm(&repository, arguments)?.args([&chart, "--version", VERSION]));
    let rendered = read(&["template", "mcdns", "--kube-version", crate::helm::KUBERNETES])?;
    ensure!(rendered.contains(&format!("image: {reference}\n")), "the chart does not install {reference}");
    let described = read(&["show", "chart"])?.replace('"', "");
    ensure!(described.contains(&format!("{REVISION}: {commit}\n")), "the chart does not name the commit {commit}");
    image::check(workspace_root, &reference)
}

/// Pushes each image, an index of them with the tag `VERSION`, and a chart that installs it.
fn push(workspace_root: &Path, out: &Path, repository: &str) -> Result<()> {
    let archives = dist::artifacts(out)?.into_iter().filter(|name| name.ends_with(image::SUFFIX));
    let images = archives.map(|name| Image::open(&out.join(name))).collect::<Result<Vec<_>>>()?;
    let commit =
        &images.first().with_context(|| format!("no image in {}; run `cargo xtask dist`", out.display()))?.commit;
    ensure!(
        images.iter().all(|image| image.commit == *commit),
        "the images in {} are of different commits",
        out.display()
    );
    registry::push_all(&images, repository)?;
    let chart = dist::package_chart(workspace_root, out, commit, repository)?;
    process::run(helm(repository, &["push"])?.arg(chart).arg(format!("oci://{repository}/charts")))
}

/// A Helm command that, like `crane`, reaches a registry on loopback without TLS.
fn helm(repository: &str, arguments: &[&str]) -> Result<Command> {
    let mut helm = command(Path::new("."), &tools::HELM.provide()?.to_string_lossy(), arguments);
    helm.args(["127.0.0.1:", "localhost:"].iter().any(|host| repository.starts_with(host)).then_some("--plain-http"));
    Ok(helm)
}

/// Parses `REGISTRY/PATH`. The host is required, because clients would otherwise default to a public registry. The
/// result is in lower case, because registries reject the capitals that GitHub repository names may have.
pub(crate) fn parse_repository(text: &str) -> Result<String> {
    let (host, path) = text.split_once('/').unwrap_or_default();
    let is_valid = host.contains(['.', ':']) && !path.contains([':', '@']) && !path.split('/').any(str::is_empty);
    ensure!(is_valid, "write REGISTRY/PATH without a scheme or tag, such as registry.example/team/mcdns");
    Ok(text.to_lowercase())
}

fn parse_tag(text: &str) -> Result<String> {
    ensure!(text.strip_prefix('v') == Some(VERSION), "the version of the workspace needs the tag v{VERSION}");
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repository_names_its_registry_and_is_lower_case() {
        assert_eq!(parse_repository("registry.example/Team/mcdns").unwrap(), "registry.example/team/mcdns");
        assert!(parse_repository("localhost:5000/mcdns").is_ok());
        for text in ["mcdns", "team/mcdns", "registry.example/", "oci://registry.example/a", "registry.example/a:1"] {
            assert!(parse_repository(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_the_tag_of_this_version_is_released() {
        assert!(parse_tag(&format!("v{VERSION}")).is_ok());
        assert!(parse_tag(VERSION).is_err() && parse_tag("v0.0.1").is_err());
    }
}
