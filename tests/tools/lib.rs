//! The external programs that tests run, each installed when it is first needed.
//!
//! A [`Tool`] is installed in `$XDG_CACHE_HOME/mcdns/tools/NAME-VERSION/bin` (by default below `~/.cache`), so all
//! checkouts share it. It comes from conda-forge if it is packaged there and `micromamba` is installed. Otherwise it is
//! built from source, or installed with pip or npm. Programs on the `PATH` are not used, because golden files depend on
//! exact versions.

pub mod console;
pub mod debian;
mod go;
mod moto;
pub mod node;
mod npm;
pub mod process;

use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};

use console::{say, time};
use process::{cargo, command, find, run};

/// The Kubernetes API server.
pub const KUBE_APISERVER: Tool = Tool {
    name: "kube-apiserver",
    version: "1.38.0",
    recipe: Recipe::GoModule { module: "kube-apiserver", package: "k8s.io/kubernetes/cmd/kube-apiserver" },
    conda: Some(("kubernetes-server", "1.34.3")),
};
/// The same, always built from source, because conda-forge has only older versions.
pub const NEWEST_KUBE_APISERVER: Tool = Tool { conda: None, ..KUBE_APISERVER };
/// The Kubernetes controller manager, for its token controller.
pub const KUBE_CONTROLLER_MANAGER: Tool = Tool {
    name: "kube-controller-manager",
    recipe: Recipe::GoModule { module: "kube-apiserver", package: "k8s.io/kubernetes/cmd/kube-controller-manager" },
    ..KUBE_APISERVER
};
/// The Kubernetes CLI, which includes Kustomize.
pub const KUBECTL: Tool = Tool {
    name: "kubectl",
    version: "1.38.0",
    recipe: Recipe::GoModule { module: "kube-apiserver", package: "k8s.io/kubernetes/cmd/kubectl" },
    conda: Some(("kubernetes-client", "1.34.3")),
};
/// Helm 3.
pub const HELM: Tool = Tool {
    name: "helm",
    version: "3.22.0",
    recipe: Recipe::GoInstall("helm.sh/helm/v3/cmd/helm"),
    conda: Some(("kubernetes-helm", "3.19.0")),
};
/// Helm 4.
pub const HELM_4: Tool = Tool {
    name: "helm",
    version: "4.3.3",
    recipe: Recipe::GoInstall("helm.sh/helm/v4/cmd/helm"),
    conda: Some(("kubernetes-helm", "4.2.0")),
};
/// A current etcd. Debian and conda-forge have only 3.4.
pub const CURRENT_ETCD: Tool = Tool {
    name: "etcd",
    version: "3.6.18",
    recipe: Recipe::GoModule { module: "etcd", package: "go.etcd.io/etcd/server/v3" },
    conda: None,
};
/// CoreDNS.
pub const COREDNS: Tool =
    Tool { name: "coredns", version: "1.14.7", recipe: Recipe::GoInstall("github.com/coredns/coredns"), conda: None };
/// external-dns.
pub const EXTERNAL_DNS: Tool = Tool {
    name: "external-dns",
    version: "0.21.0",
    recipe: Recipe::GoUnoptimised("sigs.k8s.io/external-dns"),
    conda: None,
};
/// The OpenTelemetry Collector.
pub const COLLECTOR: Tool = Tool {
    name: "otelcol",
    version: "0.165.0",
    recipe: Recipe::GoModule { module: "otelcol", package: "." },
    conda: None,
};
/// moto, a mock of AWS.
pub const MOTO: Tool = Tool { name: "moto_server", version: "5.2.1", recipe: Recipe::Moto, conda: None };
/// The checker of dependency licences.
pub const CARGO_DENY: Tool =
    Tool { name: "cargo-deny", version: "0.20.2", recipe: Recipe::Crate, conda: Some(("cargo-deny", "0.19.0")) };
/// Traefik, which writes the status of Gateways, routes and Ingresses.
pub const TRAEFIK: Tool = Tool {
    name: "traefik",
    version: "3.7.1",
    recipe: Recipe::GoInstall("github.com/traefik/traefik/v3/cmd/traefik"),
    conda: Some(("traefik", "3.7.1")),
};
/// r-nacos, a reimplementation of the Nacos server.
pub const RNACOS: Tool = Tool { name: "rnacos", version: "0.8.8", recipe: Recipe::Crate, conda: None };
/// Karmada's CLI. Karmada's servers are installed in the same `bin` directory, and its manifests in `../_crds` and
/// `../deploy`.
pub const KARMADA: Tool = Tool {
    name: "karmadactl",
    version: "1.18.2",
    recipe: Recipe::GoTools {
        module: "karmada",
        data: &[
            ("github.com/karmada-io/karmada", "charts/karmada/_crds"),
            ("github.com/karmada-io/karmada", "artifacts/deploy"),
        ],
    },
    conda: None,
};
/// Velero. Its AWS plug-in is in the same directory.
pub const VELERO: Tool =
    Tool { name: "velero", version: "1.18.3", recipe: Recipe::GoTools { module: "velero", data: &[] }, conda: None };
/// Argo CD's controller and repository server. `cert-manager` is in the same directory, and the CRDs of both in
/// `../crds`.
pub const ARGO_CD: Tool = Tool {
    name: "argocd",
    version: "3.2.11",
    recipe: Recipe::GoTools {
        module: "gitops",
        data: &[
            ("github.com/argoproj/argo-cd/v3", "manifests/crds"),
            ("github.com/cert-manager/cert-manager", "deploy/crds"),
        ],
    },
    conda: None,
};
/// Flux's helm-controller. Its source-controller and kustomize-controller are in the same directory, and their CRDs in
/// `../bases`.
pub const FLUX: Tool = Tool {
    name: "helm-controller",
    version: "1.7.3",
    recipe: Recipe::GoTools {
        module: "flux",
        data: &[
            ("github.com/fluxcd/helm-controller", "config/crd/bases"),
            ("github.com/fluxcd/kustomize-controller", "config/crd/bases"),
            ("github.com/fluxcd/source-controller", "config/crd/bases"),
        ],
    },
    conda: None,
};
/// The TypeScript compiler, which type-checks the script of the web console.
pub const TYPESCRIPT: Tool = Tool { name: "tsc", version: "5.9.3", recipe: Recipe::Npm("typescript"), conda: None };
/// Biome, a linter for JavaScript and CSS.
pub const BIOME: Tool = Tool { name: "biome", version: "2.6.11", recipe: Recipe::Npm("@biomejs/biome"), conda: None };
/// mdBook, which builds the site.
pub const MDBOOK: Tool =
    Tool { name: "mdbook", version: "0.5.2", recipe: Recipe::Crate, conda: Some(("mdbook", "0.5.2")) };
/// lychee, a link checker.
pub const LYCHEE: Tool =
    Tool { name: "lychee", version: "0.23.0", recipe: Recipe::Crate, conda: Some(("lychee", "0.23.0")) };
/// actionlint, a linter for GitHub workflows.
pub const ACTIONLINT: Tool = Tool {
    name: "actionlint",
    version: "1.7.12",
    recipe: Recipe::GoInstall("github.com/rhysd/actionlint/cmd/actionlint"),
    conda: Some(("actionlint", "1.7.12")),
};
/// crane, a client and test server for OCI registries.
pub const CRANE: Tool = Tool {
    name: "crane",
    version: "0.21.6",
    recipe: Recipe::GoInstall("github.com/google/go-containerregistry/cmd/crane"),
    conda: Some(("crane", "0.21.6")),
};
/// The last release of mcdns, for upgrade tests.
pub const LAST_RELEASE: Tool = Tool { name: "mcdns", version: "fad0e599", recipe: Recipe::Commit, conda: None };

/// An external program at a pinned version.
#[derive(Debug)]
pub struct Tool {
    /// File name of the executable.
    name: &'static str,
    /// The version that `recipe` builds.
    version: &'static str,
    recipe: Recipe,
    /// Name and version of a conda-forge package that saves the build.
    conda: Option<(&'static str, &'static str)>,
}

/// How a tool is built from source.
#[derive(Debug)]
enum Recipe {
    /// `go install` of this package.
    GoInstall(&'static str),
    /// The same for a large program, which is optimised only for benchmarks.
    GoUnoptimised(&'static str),
    /// `go build` in the Go module `tests/tools/MODULE`, whose `go.mod` pins the sources.
    GoModule { module: &'static str, package: &'static str },
    /// Builds every `tool` in the `go.mod` of `tests/tools/MODULE` without optimisation. Also copies `data`,
    /// each a Go dependency and a directory in it.
    GoTools { module: &'static str, data: &'static [(&'static str, &'static str)] },
    /// A Python virtual environment with moto's pinned requirements.
    Moto,
    /// `npm install` of this package.
    Npm(&'static str),
    /// `cargo install` from the registry.
    Crate,
    /// A commit of this repository.
    Commit,
}

impl Tool {
    /// Returns the path of the executable, installing it first if necessary.
    pub fn provide(&self) -> Result<PathBuf> {
        let cache = cache()?;
        if let Some((package, version)) = self.conda.filter(|_| find("micromamba").is_some()) {
            match install_once(&cache, self.name, version, |prefix| conda(package, version, prefix)) {
                Ok(file) => return Ok(file),
                Err(error) => say(format_args!("{error:#}; falling back to a build from source")),
            }
        }
        install_once(&cache, self.name, self.version, |prefix| self.build(prefix, "dev"))
    }

    /// Like [`Tool::provide`], but builds the tool with optimisation, for benchmarks.
    pub fn provide_optimised(&self) -> Result<PathBuf> {
        let version = format!("{}-release", self.version);
        install_once(&cache()?, self.name, &version, |prefix| self.build(prefix, "release"))
    }

    /// [`Tool::provide`] for tests.
    ///
    /// # Panics
    ///
    /// If the tool cannot be installed.
    #[track_caller]
    pub fn path(&self) -> PathBuf {
        self.provide().expect("a required tool")
    }

    /// Builds the tool and installs it in `prefix`. `profile` is `dev` or `release`, as in Cargo.
    fn build(&self, prefix: &Path, profile: &str) -> Result<()> {
        let (crate_dir, bin) = (Path::new(env!("CARGO_MANIFEST_DIR")), prefix.join("bin"));
        let install = |directory: &Path, arguments: &[&str]| {
            let mut install = cargo(directory, &["install", "--locked", "--profile", profile, "--root"]);
            install.envs([("CARGO_PROFILE_DEV_DEBUG", "false"), ("CARGO_INCREMENTAL", "0")]);
            // A calling test may have these variables set. With them, this build would invalidate the workspace's
            // compiled dependencies.
            install.env_remove("CARGO_TARGET_DIR").env_remove("RUSTC_BOOTSTRAP");
            run(install.arg(prefix).args(arguments))
        };
        match self.recipe {
            Recipe::GoUnoptimised(package) if profile == "dev" => {
                go::install(crate_dir, &format!("{package}@v{}", self.version), &[go::UNOPTIMISED], &bin)
            }
            Recipe::GoInstall(package) | Recipe::GoUnoptimised(package) => {
                go::install(crate_dir, &format!("{package}@v{}", self.version), &[], &bin)
            }
            Recipe::GoModule { module, package } => {
                go::build(&crate_dir.join(module), package, self.version, &bin.join(self.name))
            }
            Recipe::GoTools { module, data } => {
                go::install(&crate_dir.join(module), "tool", &[go::UNOPTIMISED], &bin)?;
                for (dependency, path) in data {
                    let source = go::source(&crate_dir.join(module), dependency)?;
                    run(command(&source, "cp", &["--recursive", "--no-preserve=mode", path]).arg(prefix))?;
                }
                Ok(())
            }
            Recipe::Moto => moto::install(crate_dir, prefix),
            Recipe::Npm(package) => npm::install(crate_dir, &format!("{package}@{}", self.version), prefix),
            Recipe::Crate => install(crate_dir, &[self.name, "--version", self.version]),
            Recipe::Commit => {
                let source = prefix.join("source");
                run(command(crate_dir, "git", &["clone", "--quiet", "--no-checkout", "../.."]).arg(&source))?;
                run(&mut command(&source, "git", &["checkout", "--quiet", self.version]))
                    .context("the commit is missing; in a shallow clone, run `git fetch --unshallow`")?;
                install(&source, &["--path", ".", "--target-dir", "target"])?;
                Ok(fs::remove_dir_all(source)?)
            }
        }
    }
}

/// Returns the path of a tool, first calling `install` unless an earlier installation completed. The remains of an
/// interrupted installation are removed. Concurrent callers wait for each other.
fn install_once(cache: &Path, name: &str, version: &str, install: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
    install_file_once(cache, name, version, &format!("bin/{name}"), install)
}

/// Like [`install_once`], for a file at any path below the prefix.
fn install_file_once(
    cache: &Path,
    name: &str,
    version: &str,
    file: &str,
    install: impl FnOnce(&Path) -> Result<()>,
) -> Result<PathBuf> {
    let prefix = cache.join(format!("{name}-{version}"));
    let file = prefix.join(file);
    let marker = prefix.join(".complete");
    fs::create_dir_all(cache).with_context(|| format!("cannot create {}", cache.display()))?;
    let lock = File::create(cache.join(format!(".{name}.lock")))?;
    lock.lock()?;
    if !(marker.exists() && file.is_file()) {
        say(format_args!("installing {name} {version} in {}", prefix.display()));
        let started = Instant::now();
        if prefix.exists() {
            fs::remove_dir_all(&prefix).with_context(|| format!("cannot remove {}", prefix.display()))?;
        }
        install(&prefix).with_context(|| format!("cannot install {name} {version}"))?;
        ensure!(file.is_file(), "the installation did not create {}", file.display());
        File::create(marker)?;
        say(format_args!("installed {name} in {}", time(started.elapsed())));
    }
    Ok(file)
}

fn conda(package: &str, version: &str, prefix: &Path) -> Result<()> {
    let create = ["create", "--quiet", "--yes", "--no-deps", "--override-channels", "--channel", "conda-forge"];
    run(command(Path::new("/"), "micromamba", &create).arg("--prefix").arg(prefix).arg(format!("{package}={version}")))
}

fn cache() -> Result<PathBuf> {
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = cache.or_else(|| env::var_os("HOME").map(|home| Path::new(&home).join(".cache")));
    Ok(cache.context("no cache directory; set XDG_CACHE_HOME or HOME")?.join("mcdns/tools"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(prefix: &Path, text: &str) -> Result<()> {
        fs::create_dir_all(prefix.join("bin"))?;
        Ok(fs::write(prefix.join("bin/tool"), text)?)
    }

    #[test]
    fn an_interrupted_installation_is_repeated_and_a_complete_one_is_not() {
        let cache = tempfile::tempdir().unwrap();
        let interrupted = |prefix: &Path| write(prefix, "half").and(Err(anyhow::anyhow!("interrupted")));
        assert!(install_once(cache.path(), "tool", "1", interrupted).is_err());
        for text in ["whole", "again"] {
            let file = install_once(cache.path(), "tool", "1", |prefix| write(prefix, text)).unwrap();
            assert_eq!(fs::read_to_string(file).unwrap(), "whole");
        }
    }

    #[test]
    fn pinned_sources_match_the_versions() {
        for tool in [KUBE_APISERVER, KUBECTL] {
            assert!(include_str!("kube-apiserver/go.mod").contains(&format!("k8s.io/kubernetes v{}\n", tool.version)));
        }
        assert!(include_str!("otelcol/go.mod").contains(&format!("otelcol v{}\n", COLLECTOR.version)));
        assert!(include_str!("etcd/go.mod").contains(&format!("etcd/server/v3 v{}", CURRENT_ETCD.version)));
        assert!(include_str!("karmada/go.mod").contains(&format!("karmada-io/karmada v{} ", KARMADA.version)));
        assert!(include_str!("velero/go.mod").contains(&format!("vmware-tanzu/velero v{}", VELERO.version)));
        assert!(include_str!("gitops/go.mod").contains(&format!("argo-cd/v3 v{}", ARGO_CD.version)));
        assert!(include_str!("flux/go.mod").contains(&format!("fluxcd/helm-controller v{}", FLUX.version)));
        let requirements = include_str!("moto/requirements.txt");
        assert!(requirements.lines().any(|line| line == format!("moto=={}", MOTO.version)));
        for line in requirements.lines().filter(|line| !line.starts_with('#')) {
            assert!(line.split_once("==").is_some_and(|(_, version)| !version.is_empty()), "{line} is not pinned");
        }
    }
}
