//! Builds Go programs, and provides a Go toolchain if there is none.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{self, Command},
};

use anyhow::{Context, bail};

use crate::{
    cache,
    console::say,
    debian,
    process::{command, find, output, run},
};

/// The oldest Go that downloads the toolchain that a module requires.
const MIN_GO_VERSION: (u32, u32) = (1, 21);
/// The toolchain to download with an older Go. Its checksum is verified like that of any module.
const GO: &str = "1.27.5";
const PROXY_HELP: &str = "Go must reach a module proxy; see `go env GOPROXY`";

/// Turns off optimisation and inlining.
pub(crate) const UNOPTIMISED: &str = "-gcflags=all=-N -l -dwarf=false";

/// Installs `package@version` in the directory `bin`.
pub(crate) fn install(crate_dir: &Path, package: &str, flags: &[&str], bin: &Path) -> anyhow::Result<()> {
    run(go(crate_dir, "install")?.args(flags).args(["-ldflags=-s -w", package]).env("GOBIN", bin)).context(PROXY_HELP)
}

/// Builds `package` with the sources that `module` pins.
pub(crate) fn build(module: &Path, package: &str, version: &str, file: &Path) -> anyhow::Result<()> {
    run(go(module, "build")?.arg(linker_flags(version)).arg("-o").arg(file).arg(package)).context(PROXY_HELP)
}

/// Returns the directory of a downloaded dependency of `module`.
pub(crate) fn source(module: &Path, dependency: &str) -> anyhow::Result<PathBuf> {
    Ok(output(go(module, "list")?.args(["-m", "-f", "{{.Dir}}", dependency]))?.trim().into())
}

/// Linker flags that strip symbols and set the version that Kubernetes programs report. Other programs ignore it.
fn linker_flags(version: &str) -> String {
    let mut parts = version.split('.');
    let (major, minor) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let variables = [("gitVersion", &*format!("v{version}")), ("gitMajor", major), ("gitMinor", minor)]
        .map(|(name, value)| format!("-X k8s.io/component-base/version.{name}={value}"));
    format!("-ldflags=-s -w {}", variables.join(" "))
}

/// A `go` command tuned for fast builds: no debug information, and less garbage collection in the compiler.
fn go(directory: &Path, verb: &str) -> anyhow::Result<Command> {
    let program = provide_go(directory, &cache()?)?;
    let mut go = command(directory, &program.to_string_lossy(), &[verb, "-gcflags=all=-dwarf=false"]);
    // Without `-buildvcs=false`, Go runs Git, which fails in a checkout that another user owns.
    go.env("GOFLAGS", "-mod=readonly -buildvcs=false");
    go.envs([("CGO_ENABLED", "0"), ("GOTOOLCHAIN", "auto"), ("GOGC", "400")]);
    Ok(go)
}

/// Returns a Go that can download toolchains: an installed version, Debian's, or a newer version downloaded with it.
fn provide_go(work_dir: &Path, cache: &Path) -> anyhow::Result<PathBuf> {
    let cached = cache.join(format!("go-{GO}/bin/go"));
    let known = || find("go").or_else(|| Some(PathBuf::from(debian::GO)).filter(|go| go.is_file()));
    let installed = known()
        .filter(|go| downloads_toolchains(work_dir, go))
        .or_else(|| Some(cached.clone()).filter(|go| go.is_file()));
    if let Some(go) = installed {
        return Ok(go);
    }
    if known().is_none() {
        say(format_args!("Go is missing"));
        debian::provide_go(work_dir)?;
    }
    let go = known().context("Go was installed and is not found")?;
    if downloads_toolchains(work_dir, &go) {
        return Ok(go);
    }
    fetch(work_dir, &go, &cached)?;
    Ok(cached)
}

/// Whether this Go is new enough to download other toolchains.
fn downloads_toolchains(work_dir: &Path, go: &Path) -> bool {
    let stdout = output(command(work_dir, &go.to_string_lossy(), &["version"]).env("GOTOOLCHAIN", "local"));
    stdout.is_ok_and(|stdout| version(&stdout).is_some_and(|version| version >= MIN_GO_VERSION))
}

/// Parses output such as `go version go1.26.8 linux/amd64`.
fn version(stdout: &str) -> Option<(u32, u32)> {
    let mut parts = stdout.split(' ').nth(2)?.strip_prefix("go")?.split(['.', 'r', 'b']);
    Some((parts.next()?.parse().ok()?, parts.next()?.trim().parse().ok()?))
}

/// Downloads a new toolchain as a module with an old Go. Then restores the execute permissions and nested `go.mod`
/// files, which modules cannot contain, as a new Go would.
fn fetch(work_dir: &Path, go: &Path, cached: &Path) -> anyhow::Result<()> {
    say(format_args!("{} is too old; Go {GO} is fetched through the module proxy", go.display()));
    let go = go.to_string_lossy();
    let host = output(&mut command(work_dir, &go, &["env", "GOHOSTOS", "GOHOSTARCH"]))?;
    let (system, machine) = host.trim().split_once('\n').context("Go did not report its platform")?;
    let wanted = format!("golang.org/toolchain@v0.0.1-go{GO}.{system}-{machine}");
    // Old versions reject newer flags, and the download must run outside any module.
    let stdout = output(
        command(Path::new("/"), &go, &["mod", "download", "-json", &wanted])
            .env("GOFLAGS", "")
            .env("GO111MODULE", "on"),
    )
    .with_context(|| format!("Go {GO} could not be fetched; install a Go of version 1.21 or later"))?;
    let stdout: serde_json::Value =
        serde_json::from_str(&stdout).context("Go did not report the module's directory")?;
    let module = stdout["Dir"].as_str().context("Go did not report the module's directory")?;

    let goroot = cached.parent().and_then(Path::parent).context("the Go binary has no parent directory")?;
    let staging = goroot.with_file_name(format!(".go-draft-{}", process::id()));
    fs::create_dir_all(goroot.parent().context("a cache has a directory")?)?;
    run(&mut command(work_dir, "cp", &["--recursive", module, &staging.to_string_lossy()]))?;
    run(&mut command(work_dir, "chmod", &["--recursive", "u+w", &staging.to_string_lossy()]))?;
    for directory in ["bin", &format!("pkg/tool/{system}_{machine}")] {
        for program in fs::read_dir(staging.join(directory))? {
            fs::set_permissions(program?.path(), fs::Permissions::from_mode(0o755))?;
        }
    }
    for directory in ["src", "src/cmd"] {
        fs::rename(staging.join(directory).join("_go.mod"), staging.join(directory).join("go.mod"))?;
    }
    if fs::rename(&staging, goroot).is_err() && !cached.is_file() {
        bail!("Go {GO} could not be put into {}", goroot.display());
    }
    // Another process may have installed it first.
    let _ = fs::remove_dir_all(&staging);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_of_go_are_read_and_compared() {
        assert_eq!(version("go version go1.26.8 linux/amd64\n"), Some((1, 26)));
        assert_eq!(version("go version go1.21rc2 linux/amd64\n"), Some((1, 21)));
        assert!(version("go version go1.19 linux/amd64").expect("a version") < MIN_GO_VERSION);
        assert_eq!(version("go version devel +abc"), None);
    }

    #[test]
    fn kubernetes_programs_are_linked_with_their_version() {
        let flags = linker_flags("1.35.4");
        assert!(flags.contains("gitVersion=v1.35.4") && flags.ends_with("gitMinor=35"), "{flags}");
    }
}
