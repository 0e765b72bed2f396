//! Installs the Debian packages that tests and benchmarks need.
//!
//! Missing packages are installed as root or with passwordless `sudo`. Otherwise the step fails and prints the command
//! to run. Debian's services are not started: tests run their own servers on high loopback ports.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};

use crate::{
    console::say,
    process::{command, find, output, run},
};

/// A Debian package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Package {
    name: &'static str,
    /// A program, or the path of another file, whose presence shows that the package is installed.
    program: &'static str,
    /// What it is for.
    purpose: &'static str,
}

/// Every Debian package that the tests use, apart from the C compiler that Rust needs.
const PACKAGES: &[Package] = &[
    Package { name: "bind9", program: "named", purpose: "a name server to compare with" },
    Package { name: "bind9-utils", program: "named-checkzone", purpose: "a second opinion on the golden zones" },
    Package { name: "bind9-dnsutils", program: "dig", purpose: "a DNS client" },
    Package { name: "knot-dnsutils", program: "kdig", purpose: "a client for DNS over TLS, HTTPS and QUIC" },
    Package { name: "curl", program: "curl", purpose: "an HTTPS client" },
    Package { name: "openssl", program: "openssl", purpose: "a client for every TLS version" },
    Package { name: "knot-dnssecutils", program: "kzonecheck", purpose: "a third opinion on the golden zones" },
    Package {
        name: "nsd",
        program: "nsd-checkzone",
        purpose: "a fourth opinion on the golden zones; a name server to compare with",
    },
    Package { name: "knot", program: "knotd", purpose: "a name server to compare with" },
    Package { name: "unbound", program: "unbound", purpose: "a recursive resolver" },
    Package { name: "pdns-server", program: "pdns_server", purpose: "a secondary name server" },
    Package {
        name: "python3-dnspython",
        // A library, located relative to the directory of programs.
        program: "../lib/python3/dist-packages/dns/version.py",
        purpose: "an independent parser of DNS messages",
    },
    Package { name: "valgrind", program: "valgrind", purpose: "counts the instructions that a query costs" },
    Package { name: "fstrm-bin", program: "fstrm_capture", purpose: "receives dnstap messages" },
    Package {
        name: "pdns-backend-sqlite3",
        program: "/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql",
        purpose: "the storage backend of PowerDNS",
    },
    Package { name: "sqlite3", program: "sqlite3", purpose: "creates the database of PowerDNS" },
    Package { name: "etcd-server", program: "etcd", purpose: "the storage of test API servers" },
    Package { name: "faketime", program: "faketime", purpose: "lets the clock of one program jump" },
    Package { name: "nginx-light", program: "nginx", purpose: "a reverse proxy before an API server" },
    Package { name: "iproute2", program: "ip", purpose: "gives the image's program a network of its own" },
    Package { name: "nftables", program: "nft", purpose: "partitions the network namespaces of linked sites" },
    Package { name: "dnsperf", program: "dnsperf", purpose: "load for name servers, over HTTPS too" },
    Package { name: "prometheus", program: "promtool", purpose: "tests the alert rules" },
    Package { name: "chromium", program: "chromium", purpose: "runs the web console in tests" },
    Package { name: "chromium-driver", program: "chromedriver", purpose: "controls Chromium through WebDriver" },
    Package {
        name: "python3-jsonschema",
        // A library, located relative to the directory of programs.
        program: "../lib/python3/dist-packages/jsonschema/validators.py",
        purpose: "validates JSON in the OpenAPI tests",
    },
    Package {
        name: "python3-cryptography",
        program: "../lib/python3/dist-packages/cryptography/__init__.py",
        purpose: "lets dnspython verify DNSSEC signatures",
    },
    Package { name: "lego", program: "lego", purpose: "an ACME client that sends dynamic updates" },
    Package { name: "certbot", program: "certbot", purpose: "another ACME client" },
    Package {
        name: "python3-certbot-dns-rfc2136",
        program: "../lib/python3/dist-packages/certbot_dns_rfc2136/__init__.py",
        purpose: "lets certbot send dynamic updates",
    },
    Package { name: "lua5.1", program: "lua5.1", purpose: "runs the health checks for Argo CD" },
    Package { name: "pebble", program: "pebble", purpose: "the ACME server for those clients" },
];

/// The name servers that benchmarks of weighted and proximity answers compare mcdns with.
const STEERING_SERVERS: &[Package] = &[
    Package { name: "gdnsd", program: "gdnsd", purpose: "weighted and proximity answers to compare with" },
    Package {
        name: "knot-module-geoip",
        // The module's path varies with the architecture and version, so look for dpkg's file list instead.
        program: "/var/lib/dpkg/info/knot-module-geoip.list",
        purpose: "weighted and proximity answers to compare with",
    },
];

/// The packages that only the tests on a real Kubernetes node need.
const CONTAINER_RUNTIME: &[Package] = &[
    Package { name: "containerd", program: "containerd", purpose: "the container runtime of a test node" },
    Package { name: "runc", program: "runc", purpose: "starts its containers" },
    Package { name: "containernetworking-plugins", program: "/usr/lib/cni/ptp", purpose: "connects its Pods" },
    Package {
        name: "busybox-static",
        // The package `busybox` has a dynamically linked program of the same name, so look for dpkg's file list
        // instead.
        program: "/var/lib/dpkg/info/busybox-static.list",
        purpose: "the sandbox, web server and DNS client in its Pods",
    },
    Package { name: "procps", program: "pgrep", purpose: "finds its first process" },
];

/// The packages that build and run the binary for arm64.
const ARM64_TOOLS: &[Package] = &[
    Package {
        name: "gcc-aarch64-linux-gnu",
        program: "aarch64-linux-gnu-gcc",
        purpose: "compiles and links for arm64",
    },
    Package { name: "libc6-dev-arm64-cross", program: "/usr/aarch64-linux-gnu/lib/libc.a", purpose: "its C library" },
    Package { name: "qemu-user", program: "qemu-aarch64", purpose: "runs the binary" },
];

/// Installs the packages in `$@` without starting their services, so that no name server is left on port 53.
const INSTALL: &str = r#"
set -eu
export DEBIAN_FRONTEND=noninteractive
policy=/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' > "$policy"
    chmod 755 "$policy"
fi
apt-get update --quiet
apt-get install --yes --quiet --no-install-recommends "$@"
"#;

/// Unpacks the package `$2` in the directory `$1`. It needs no root, because it keeps its own package lists.
const UNPACK: &str = r#"
set -eu
mkdir -p "$1/apt/lists/partial" "$1/apt/cache/archives/partial"
cd "$1/apt"
options="-o Dir::State::Lists=$PWD/lists -o Dir::Cache=$PWD/cache -o APT::Sandbox::User=root"
apt-get $options update --quiet
apt-get $options download --quiet "$2"
dpkg-deb --extract ./*.deb "$1"
rm -r "$1/apt"
"#;

/// The location of an official Go installation, which is not on the default `PATH`.
pub(crate) const GO: &str = "/usr/local/go/bin/go";

/// Installs the missing packages that tests need.
pub fn provide(work_dir: &Path) -> anyhow::Result<()> {
    provide_all(work_dir, PACKAGES)
}

/// Installs the servers that steered answers are compared with.
pub fn provide_steering_servers(work_dir: &Path) -> anyhow::Result<()> {
    provide_all(work_dir, STEERING_SERVERS)
}

/// Installs a cross-compiler and an emulator for arm64.
pub fn provide_arm64_tools(work_dir: &Path) -> anyhow::Result<()> {
    provide_all(work_dir, ARM64_TOOLS)
}

/// Returns the lists of IPv4 and IPv6 ranges by country from `tor-geoipdb`. The data is that of the `IPFire` Project,
/// under CC BY-SA 4.0. The package is only unpacked, because installing it would also install a Tor daemon.
pub fn provide_country_ranges() -> anyhow::Result<[PathBuf; 2]> {
    let ipv4 = crate::install_file_once(&crate::cache()?, "tor-geoipdb", "debian", "usr/share/tor/geoip", |prefix| {
        run(command(Path::new("/"), "sh", &["-c", UNPACK, "sh"]).arg(prefix).arg("tor-geoipdb"))
    })?;
    let ipv6 = ipv4.with_file_name("geoip6");
    Ok([ipv4, ipv6])
}

/// Returns the directory of the Postgres programs, installing them first if necessary.
pub fn provide_postgresql(work_dir: &Path) -> anyhow::Result<PathBuf> {
    let server = Package { name: "postgresql", program: "postgres", purpose: "a database to fail over" };
    // The directory has the major version in its name, and is not on the `PATH`.
    let locate = || {
        let versions = std::fs::read_dir("/usr/lib/postgresql").ok()?.flatten();
        versions.map(|version| version.path().join("bin")).filter(|bin| bin.join(server.program).is_file()).max()
    };
    if locate().is_none() {
        install(work_dir, &[server])?;
    }
    locate().context("/usr/lib/postgresql has no server")
}

/// Installs the cache that Argo CD needs.
pub fn provide_redis(work_dir: &Path) -> anyhow::Result<()> {
    let redis = Package { name: "redis-server", program: "redis-server", purpose: "the cache of Argo CD" };
    provide_all(work_dir, &[redis])
}

/// Installs what a test node needs to run Pods.
pub(crate) fn provide_container_runtime(work_dir: &Path) -> anyhow::Result<()> {
    provide_all(work_dir, CONTAINER_RUNTIME)
}

fn provide_all(work_dir: &Path, packages: &[Package]) -> anyhow::Result<()> {
    let missing = absent(packages, |program| find(program).is_some());
    if missing.is_empty() {
        return Ok(());
    }
    for package in &missing {
        say(format_args!("missing: {:<21} {}", package.name, package.purpose));
    }
    install(work_dir, &missing)?;
    let still = absent(packages, |program| find(program).is_some());
    if !still.is_empty() {
        bail!("installed, but still without the programs of: {}", names(&still));
    }
    Ok(())
}

/// Installs Debian's Go.
pub(crate) fn provide_go(work_dir: &Path) -> anyhow::Result<()> {
    install(work_dir, &[Package { name: "golang-go", program: "go", purpose: "builds what Debian does not have" }])
}

/// Installs Debian's npm, which depends on Node.js.
pub(crate) fn provide_npm(work_dir: &Path) -> anyhow::Result<()> {
    install(work_dir, &[Package { name: "npm", program: "npm", purpose: "installs TypeScript and Biome" }])
}

/// Installs Python's `venv` module.
pub(crate) fn provide_python(work_dir: &Path) -> anyhow::Result<()> {
    install(work_dir, &[Package { name: "python3-venv", program: "python3", purpose: "runs moto" }])
}

fn install(work_dir: &Path, missing: &[Package]) -> anyhow::Result<()> {
    let by_hand = format!("sudo apt-get install --yes --no-install-recommends {}", names(missing));
    if find("apt-get").is_none() {
        bail!("this is not Debian or Ubuntu; install the programs `{}` manually", programs(missing));
    }
    let mut arguments = vec!["-c", INSTALL, "sh"];
    arguments.extend(missing.iter().map(|package| package.name));
    let installed = if output(&mut command(work_dir, "id", &["-u"]))?.trim() == "0" {
        run(&mut command(work_dir, "sh", &arguments))
    } else if command(work_dir, "sudo", &["-n", "true"]).output().is_ok_and(|output| output.status.success()) {
        arguments.splice(0..0, ["-n", "sh"]);
        run(&mut command(work_dir, "sudo", &arguments))
    } else {
        bail!("packages are missing and only root may install them; run:\n\n    {by_hand}\n");
    };
    installed.with_context(|| format!("packages could not be installed; run:\n\n    {by_hand}\n"))
}

fn absent(packages: &[Package], has: impl Fn(&str) -> bool) -> Vec<Package> {
    packages.iter().copied().filter(|package| !has(package.program)).collect()
}

fn names(packages: &[Package]) -> String {
    packages.iter().map(|package| package.name).collect::<Vec<_>>().join(" ")
}

fn programs(packages: &[Package]) -> String {
    packages.iter().map(|package| package.program).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_packages_are_installed() {
        let missing = absent(PACKAGES, |program| program != "dig");
        assert_eq!(names(&missing), "bind9-dnsutils");
    }

    #[test]
    fn packages_are_unique_and_have_a_purpose() {
        for package in PACKAGES {
            assert_eq!(PACKAGES.iter().filter(|other| other.name == package.name).count(), 1, "{}", package.name);
            assert!(!package.purpose.is_empty());
        }
    }
}
