//! The dependency rules, with one entry for each crate or group of crates.
//!
//! Third-party crates are allowed unless an entry bans them. A crate's name may end in the wildcard `*`.

use std::fmt;

/// The allowed and banned dependencies of a crate.
#[derive(Debug)]
pub(super) struct CrateRules {
    /// Relative to the workspace root, and empty for the root package. A final `*` matches any one directory.
    pub(super) directory: &'static str,
    /// The workspace crates that its production code may use.
    pub(super) may_use: CrateSet,
    /// Additional workspace crates that its tests may use.
    pub(super) tests_may_use: CrateSet,
    pub(super) purpose: Purpose,
    /// Crates that must not be direct dependencies.
    pub(super) banned: &'static [Ban],
    /// Crates that must not be dependencies at any depth.
    pub(super) banned_transitively: &'static [Ban],
    /// The reason for these rules.
    pub(super) reason: &'static str,
}

/// A set of workspace crates, by directory.
#[derive(Debug, Clone, Copy)]
pub(super) enum CrateSet {
    All,
    These(&'static [&'static str]),
    /// The pure crates of [`PURE`], and these.
    PureAnd(&'static [&'static str]),
}

/// Whether a crate is shipped, or only supports development.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Testing,
    Product,
}

/// Banned third-party crates.
#[derive(Debug)]
pub(super) struct Ban {
    pub(super) crates: &'static [&'static str],
    pub(super) reason: &'static str,
}

/// The pure crates, which do no I/O. Every test may use them. Each is also checked for import cycles between its
/// top-level modules.
pub(super) const PURE: [&str; 5] = ["src/dns", "src/model", "src/zone", "src/plan", "src/engine"];
/// The crates that the tests of every crate may use.
pub(super) const FOR_ALL_TESTS: [&str; 3] = ["builders", "features", "scale"];

const NONE: CrateSet = CrateSet::These(&[]);
const SUPPORT: CrateSet = CrateSet::These(&["tests/support"]);
const SUPPORT_AND_FUZZING: CrateSet = CrateSet::These(&["tests/support", "tests/fuzzing"]);

const RUNTIME: Ban = Ban {
    crates: &["tokio", "tokio-*", "async-std", "smol", "mio", "futures-executor"],
    reason: "a pure crate has no runtime: it takes values and returns values",
};
const NETWORK: Ban = Ban {
    crates: &[
        "hyper",
        "hyper-util",
        "reqwest",
        "axum",
        "tonic",
        "rustls",
        "socket2",
        "quinn",
        "hickory-net",
        "hickory-server",
        "hickory-resolver",
        "h2",
        "tower-http",
    ],
    reason: "a pure crate opens no sockets",
};
const SYSTEM: Ban = Ban {
    crates: &["rustix", "nix", "notify", "notify-*", "tempfile", "walkdir", "dirs", "which"],
    reason: "a pure crate touches no files, no environment and no system calls",
};
const RANDOMNESS: Ban = Ban {
    crates: &["rand", "rand_*", "getrandom", "fastrand", "uuid", "ulid"],
    reason: "randomness and IDs are passed as arguments, so that the output is deterministic",
};
const KUBERNETES: Ban = Ban {
    crates: &["kube", "kube-*", "k8s-openapi", "kubert", "schemars"],
    reason: "Kubernetes is known only to the crates that read or write its objects",
};
const VENDORS: Ban = Ban {
    crates: &["aws-*", "etcd-client", "google-*", "azure_*"],
    reason: "a vendor is known to its provider alone (etcd to sources too)",
};
const PRESENTATION: Ban = Ban {
    crates: &["clap", "indicatif", "anyhow", "tracing-subscriber"],
    reason: "it belongs to the root package; a library returns typed errors and prints nothing",
};

const fn pure(directory: &'static str, may_use: CrateSet) -> CrateRules {
    CrateRules {
        directory,
        may_use,
        tests_may_use: CrateSet::These(&["tests/fuzzing"]),
        purpose: Purpose::Product,
        banned: &[RUNTIME, NETWORK, SYSTEM, RANDOMNESS, KUBERNETES, VENDORS, PRESENTATION],
        banned_transitively: &[RUNTIME, NETWORK, KUBERNETES, VENDORS],
        reason: "the pure crates depend on each other in one direction, and on no other crate of mcdns",
    }
}

pub(super) const RULES: &[CrateRules] = &[
    CrateRules {
        directory: "",
        may_use: CrateSet::All,
        tests_may_use: CrateSet::These(&["tests/support", "tests/conformance"]),
        purpose: Purpose::Product,
        banned: &[],
        banned_transitively: &[],
        reason: "commands use any crate",
    },
    CrateRules {
        directory: "src/daemon",
        may_use: CrateSet::All,
        tests_may_use: SUPPORT,
        purpose: Purpose::Product,
        banned: &[Ban { crates: &["clap", "indicatif", "tracing-subscriber"], reason: PRESENTATION.reason }],
        banned_transitively: &[],
        reason: "the daemon connects all crates, and neither parses arguments nor prints",
    },
    pure("src/dns", NONE),
    pure("src/model", CrateSet::These(&["src/dns"])),
    pure("src/zone", CrateSet::These(&["src/dns", "src/model"])),
    pure("src/plan", CrateSet::These(&["src/dns", "src/model"])),
    pure("src/engine", CrateSet::These(&["src/dns", "src/model", "src/zone", "src/plan"])),
    CrateRules {
        directory: "src/crds",
        may_use: NONE,
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[RUNTIME, NETWORK, SYSTEM, VENDORS, PRESENTATION],
        banned_transitively: &[
            RUNTIME,
            NETWORK,
            VENDORS,
            Ban { crates: &["kube-client", "kube-runtime"], reason: "types of objects need no client and no runtime" },
        ],
        reason: "it only defines the types of Kubernetes objects",
    },
    CrateRules {
        directory: "src/sites",
        may_use: CrateSet::PureAnd(&["src/crds"]),
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[RUNTIME, NETWORK, SYSTEM, RANDOMNESS, KUBERNETES, VENDORS, PRESENTATION],
        banned_transitively: &[RUNTIME, NETWORK, VENDORS],
        reason: "decisions about linked sites are pure, so that a simulation can drive them",
    },
    CrateRules {
        directory: "src/sources",
        may_use: CrateSet::PureAnd(&[
            "src/crds",
            "src/skydns",
            "src/aws",
            "src/kube",
            "src/backoff",
            "src/etcd",
            "src/config",
            "src/runtime",
            "src/state",
            "src/sites",
        ]),
        tests_may_use: SUPPORT,
        purpose: Purpose::Product,
        banned: &[
            PRESENTATION,
            Ban { crates: &["aws-*", "hickory-server"], reason: "a source sees no provider and no server" },
        ],
        banned_transitively: &[],
        reason: "sources hand facts to the core and see neither a provider nor the server",
    },
    CrateRules {
        directory: "src/control",
        may_use: CrateSet::PureAnd(&[
            "src/crds",
            "src/backoff",
            "src/config",
            "src/kube",
            "src/publish",
            "src/runtime",
            "src/sites",
        ]),
        tests_may_use: SUPPORT,
        purpose: Purpose::Product,
        banned: &[
            VENDORS,
            PRESENTATION,
            Ban { crates: &["axum", "hickory-*"], reason: "it writes to Kubernetes only" },
        ],
        banned_transitively: &[],
        reason: "control writes to Kubernetes and sees neither a provider nor the server",
    },
    CrateRules {
        directory: "src/skydns",
        may_use: CrateSet::PureAnd(&[]),
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[RUNTIME, NETWORK, SYSTEM, RANDOMNESS, KUBERNETES, VENDORS, PRESENTATION],
        banned_transitively: &[RUNTIME, NETWORK, KUBERNETES, VENDORS],
        reason: "SkyDNS keys and values are pure",
    },
    CrateRules {
        directory: "src/publish",
        may_use: CrateSet::PureAnd(&["src/backoff"]),
        tests_may_use: SUPPORT,
        purpose: Purpose::Product,
        banned: &[
            KUBERNETES,
            VENDORS,
            PRESENTATION,
            Ban { crates: &["axum", "hickory-*"], reason: "it runs no server" },
        ],
        banned_transitively: &[],
        reason: "publishing knows plans and the trait, and no vendor",
    },
    CrateRules {
        directory: "src/serve",
        may_use: CrateSet::PureAnd(&["src/skydns", "src/backoff"]),
        tests_may_use: SUPPORT_AND_FUZZING,
        purpose: Purpose::Product,
        banned: &[
            KUBERNETES,
            VENDORS,
            PRESENTATION,
            Ban { crates: &["notify", "notify-*"], reason: "it is given snapshots" },
        ],
        banned_transitively: &[],
        reason: "the server answers from a snapshot and does not know where it comes from",
    },
    CrateRules {
        directory: "src/state",
        may_use: CrateSet::PureAnd(&["src/backoff"]),
        tests_may_use: SUPPORT_AND_FUZZING,
        purpose: Purpose::Product,
        banned: &[NETWORK, KUBERNETES, VENDORS, PRESENTATION],
        banned_transitively: &[],
        reason: "the state directory does not know who reads it",
    },
    CrateRules {
        directory: "src/backoff",
        may_use: NONE,
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[RUNTIME, NETWORK],
        banned_transitively: &[],
        reason: "it only computes delays",
    },
    CrateRules {
        directory: "src/etcd",
        may_use: CrateSet::PureAnd(&[]),
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[KUBERNETES, PRESENTATION, Ban { crates: &["aws-*"], reason: "it talks to etcd only" }],
        banned_transitively: &[],
        reason: "the SkyDNS source and the etcd provider share this client",
    },
    CrateRules {
        directory: "src/aws",
        may_use: CrateSet::PureAnd(&[]),
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[KUBERNETES, PRESENTATION],
        banned_transitively: &[],
        reason: "the Route 53 provider and IAM authentication to EKS share this client",
    },
    CrateRules {
        directory: "src/kube",
        may_use: CrateSet::PureAnd(&["src/crds"]),
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[VENDORS, PRESENTATION],
        banned_transitively: &[],
        reason: "the Kubernetes source and the commands share this client",
    },
    CrateRules {
        directory: "src/config",
        may_use: CrateSet::PureAnd(&["src/serve", "src/skydns", "src/state"]),
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[VENDORS, PRESENTATION],
        banned_transitively: &[],
        reason: "settings construct no source and no publisher",
    },
    CrateRules {
        directory: "src/runtime",
        may_use: CrateSet::PureAnd(&["src/config", "src/publish", "src/serve", "src/state", "src/sites"]),
        tests_may_use: CrateSet::These(&["providers/*", "tests/support"]),
        purpose: Purpose::Product,
        banned: &[KUBERNETES, VENDORS, PRESENTATION],
        banned_transitively: &[],
        reason: "the runtime names no source and no provider",
    },
    CrateRules {
        directory: "src/probe",
        may_use: CrateSet::PureAnd(&["src/config", "src/runtime", "src/sources"]),
        tests_may_use: SUPPORT,
        purpose: Purpose::Product,
        banned: &[KUBERNETES, VENDORS, PRESENTATION],
        banned_transitively: &[],
        reason: "probes report to the runtime, and know neither Kubernetes nor a provider",
    },
    CrateRules {
        directory: "src/dynamic-zones",
        may_use: CrateSet::PureAnd(&[
            "src/crds",
            "src/config",
            "src/control",
            "src/runtime",
            "src/serve",
            "src/state",
            "src/sites",
        ]),
        tests_may_use: SUPPORT_AND_FUZZING,
        purpose: Purpose::Product,
        banned: &[VENDORS, PRESENTATION],
        banned_transitively: &[],
        reason: "it stores dynamic records and keys in the host, and hands them to the runtime",
    },
    CrateRules {
        directory: "src/admin",
        may_use: CrateSet::PureAnd(&[
            "src/dynamic-zones",
            "src/probe",
            "src/config",
            "src/control",
            "src/publish",
            "src/runtime",
            "src/serve",
            "src/sources",
            "src/state",
            "src/sites",
        ]),
        tests_may_use: SUPPORT,
        purpose: Purpose::Product,
        banned: &[KUBERNETES, VENDORS, PRESENTATION],
        banned_transitively: &[],
        reason: "the admin port reads the runtime through its handle, and renders reports as metrics",
    },
    CrateRules {
        directory: "providers/*",
        may_use: CrateSet::PureAnd(&["src/aws", "src/etcd", "src/publish", "src/skydns", "src/backoff"]),
        // Simulations read annotated Services from a directory, as the program does.
        tests_may_use: CrateSet::These(&["tests/battery", "tests/support", "src/sources"]),
        purpose: Purpose::Product,
        banned: &[KUBERNETES, PRESENTATION],
        banned_transitively: &[],
        reason: "a provider knows its vendor, and neither another provider nor where plans come from",
    },
    CrateRules {
        directory: "deploy/xtask",
        may_use: CrateSet::These(&["src/crds", "tests/tools"]),
        tests_may_use: SUPPORT,
        purpose: Purpose::Testing,
        banned: &[],
        banned_transitively: &[RUNTIME, NETWORK],
        reason: "xtask must build in seconds; it generates from types and runs the program for the rest",
    },
    CrateRules {
        directory: "tests/support",
        may_use: CrateSet::PureAnd(&["src/crds", "tests/tools"]),
        tests_may_use: NONE,
        purpose: Purpose::Testing,
        banned: &[],
        banned_transitively: &[],
        reason: "tests of every crate use it, so it may use only what all of them may",
    },
    CrateRules {
        directory: "providers/etcd/codegen",
        may_use: NONE,
        tests_may_use: NONE,
        purpose: Purpose::Product,
        banned: &[RUNTIME, NETWORK],
        banned_transitively: &[],
        reason: "it runs only in the build script of etcd-client",
    },
    CrateRules {
        directory: "tests/tools",
        may_use: NONE,
        tests_may_use: NONE,
        purpose: Purpose::Testing,
        banned: &[RUNTIME, NETWORK],
        banned_transitively: &[],
        reason: "xtask depends on it and must build quickly",
    },
    CrateRules {
        directory: "tests/scale",
        may_use: NONE,
        tests_may_use: NONE,
        purpose: Purpose::Testing,
        banned: &[],
        banned_transitively: &[],
        reason: "tests of every crate use it",
    },
    CrateRules {
        directory: "tests/builders",
        may_use: CrateSet::PureAnd(&["src/sources"]),
        tests_may_use: NONE,
        purpose: Purpose::Testing,
        banned: &[],
        banned_transitively: &[],
        reason: "it only parses manifests and loads an engine",
    },
    CrateRules {
        directory: "tests/fuzzing",
        may_use: CrateSet::These(&["tests/scale"]),
        tests_may_use: NONE,
        purpose: Purpose::Testing,
        banned: &[],
        banned_transitively: &[RUNTIME, NETWORK],
        reason: "it only generates input, also for the fuzz targets of pure crates",
    },
    CrateRules {
        directory: "tests/battery",
        may_use: CrateSet::PureAnd(&["src/publish"]),
        tests_may_use: NONE,
        purpose: Purpose::Testing,
        banned: &[VENDORS],
        banned_transitively: &[],
        reason: "the suite is the same for every provider",
    },
    CrateRules {
        directory: "tests/conformance",
        may_use: SUPPORT,
        tests_may_use: NONE,
        purpose: Purpose::Testing,
        banned: &[Ban {
            crates: &["hickory-*"],
            reason: "it has its own message codec, independent of the code under test",
        }],
        banned_transitively: &[],
        reason: "the cases use only the network, so that they can test any name server",
    },
    CrateRules {
        directory: "tests/*",
        may_use: CrateSet::All,
        tests_may_use: CrateSet::All,
        purpose: Purpose::Testing,
        banned: &[],
        banned_transitively: &[],
        reason: "tests may use anything",
    },
];

/// The rules for the package in `directory`.
pub(super) fn rules_for(directory: &str) -> Option<&'static CrateRules> {
    RULES.iter().find(|rules| match rules.directory.strip_suffix('*') {
        Some(parent) => directory.strip_prefix(parent).is_some_and(|rest| !rest.is_empty() && !rest.contains('/')),
        None => directory == rules.directory,
    })
}

impl CrateRules {
    /// The name of this entry in messages.
    pub(super) fn display_name(&self) -> &'static str {
        if self.directory.is_empty() { "the root package" } else { self.directory }
    }
}

impl CrateSet {
    /// Whether the set contains the crate. [`CrateSet::All`] includes test-only crates, which a separate check keeps
    /// out of production code.
    pub(super) fn allows(self, rules: &CrateRules) -> bool {
        match self {
            Self::All => true,
            Self::These(directories) => directories.contains(&rules.directory),
            Self::PureAnd(directories) => PURE.contains(&rules.directory) || directories.contains(&rules.directory),
        }
    }
}

impl Ban {
    /// Whether the ban covers this crate.
    pub(super) fn matches(&self, name: &str) -> bool {
        self.crates.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some(start) => name.starts_with(start),
            None => name == *pattern,
        })
    }
}

impl fmt::Display for CrateSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("every crate"),
            Self::These([]) => f.write_str("no other crate"),
            Self::These(directories) => f.write_str(&directories.join(", ")),
            Self::PureAnd(directories) => f.write_str(&[&PURE[..], directories].concat().join(", ")),
        }
    }
}
