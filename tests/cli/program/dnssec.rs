//! DNSSEC programs of others: Unbound, `delv` and dnspython validate, and `dnssec-signzone` signs.

use std::{
    fmt::Write as _,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use support::free_address;

use super::{
    PATIENCE, Process, Scratch,
    dig::Dig,
    finish, replace, repository,
    site::{records_of, start_server},
    text, tool,
};

/// The result of a validation that did not fail (RFC 4035 section 4.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Security {
    Secure,
    Insecure,
}

/// A caching, validating Unbound with aggressive use of NSEC records (RFC 8198).
#[derive(Debug)]
pub(crate) struct Unbound {
    pub(crate) address: SocketAddr,
    _child: Process,
    scratch: Scratch,
}

impl Unbound {
    /// `anchor` is a DS record. Every zone needs a stub, because a referral cannot name a port. The first stub stands
    /// in for the root too, and queries leave only through the loopback address.
    #[track_caller]
    pub(crate) fn start(anchor: &str, stubs: &[(&str, SocketAddr)]) -> Self {
        Self::start_with(anchor, stubs, "module-config: \"validator iterator\"")
    }

    /// The same, passing on the client subnets of queries.
    #[track_caller]
    pub(crate) fn start_with_subnets(anchor: &str, stubs: &[(&str, SocketAddr)]) -> Self {
        let more = "module-config: \"subnetcache validator iterator\"\nclient-subnet-always-forward: yes";
        Self::start_with(anchor, stubs, more)
    }

    #[track_caller]
    fn start_with(anchor: &str, stubs: &[(&str, SocketAddr)], more: &str) -> Self {
        let (scratch, address) = (Scratch::new(), free_address());
        let mut settings = format!(
            "remote-control:\ncontrol-enable: no\n\
             server:\ninterface: 127.0.0.1\nport: {}\noutgoing-interface: 127.0.0.1\ndo-ip6: no\n\
             outgoing-port-avoid: 0-32767\n\
             do-not-query-localhost: no\nnum-threads: 1\nusername: \"\"\nchroot: \"\"\ndirectory: \"{}\"\n\
             pidfile: \"\"\nuse-syslog: no\nlog-servfail: yes\nval-log-level: 2\n\
             trust-anchor: \"{anchor}\"\ntrust-anchor-signaling: no\nroot-key-sentinel: no\n\
             aggressive-nsec: yes\nharden-algo-downgrade: yes\nharden-below-nxdomain: yes\nuse-caps-for-id: yes\n\
             qname-minimisation: yes\nqname-minimisation-strict: yes\nval-max-restart: 0\n\
             infra-cache-min-rtt: 2000\nunknown-server-time-limit: 2000\n{more}\n",
            address.port(),
            scratch.path("").display()
        );
        for (apex, server) in [(".", stubs[0].1)].iter().chain(stubs) {
            let (ip, port) = (server.ip(), server.port());
            writeln!(settings, "stub-zone:\nname: \"{apex}\"\nstub-prime: no\nstub-addr: {ip}@{port}")
                .expect("a string");
        }
        let file = scratch.path("unbound.conf");
        fs::write(&file, settings).expect("settings");
        let child = start_server(tool("unbound").args(["-d", "-c", text(&file)]), &scratch.path("log"), address);
        Self { address, _child: child, scratch }
    }

    /// Returns the response, or the log if validation or resolution failed.
    #[track_caller]
    pub(crate) fn resolve(&self, query: &str) -> Result<(Security, Dig), String> {
        let reply = Dig::ask(self.address, &format!("{query} +dnssec"));
        if !["NOERROR", "NXDOMAIN"].contains(&reply.status.as_str()) {
            let log = fs::read_to_string(self.scratch.path("log")).unwrap_or_default();
            return Err(format!("{}: {}", reply.status, log.lines().rev().take(3).collect::<Vec<_>>().join("\n")));
        }
        let is_secure = reply.flags.split(' ').any(|flag| flag == "ad");
        Ok((if is_secure { Security::Secure } else { Security::Insecure }, reply))
    }

    /// The RDATA of an answer that must be secure, sorted, without CNAMEs and signatures.
    #[track_caller]
    pub(crate) fn secure_data(&self, query: &str) -> Vec<String> {
        let (security, mut reply) = self.resolve(query).unwrap_or_else(|error| panic!("{query}: {error}"));
        assert_eq!(security, Security::Secure, "{}", reply.text);
        reply.answer.retain(|record| field(record, 3) != "RRSIG");
        reply.data()
    }
}

/// Validates with `delv`, which sends all its queries to `server`. Returns the records, or its output after a failure.
#[track_caller]
pub(crate) fn delv(server: SocketAddr, anchor: &str, query: &str) -> Result<(Security, Vec<String>), String> {
    let scratch = Scratch::new();
    let [apex, _, _, tag, algorithm, digest_type, digest @ ..] = &anchor.split_whitespace().collect::<Vec<_>>()[..]
    else {
        panic!("not a DS record: {anchor}")
    };
    let file = scratch.path("anchors");
    let digest = digest.concat();
    fs::write(&file, format!("trust-anchors {{ {apex} static-ds {tag} {algorithm} {digest_type} \"{digest}\"; }};"))
        .expect("a trust anchor");
    let mut delv = tool("delv");
    delv.args([&format!("@{}", server.ip()), "-p", &server.port().to_string(), "-4", "-a", text(&file)]);
    let finished = finish(delv.arg(format!("+root={apex}")).args(query.split(' ')));
    let output = format!("{}{}", finished.stderr, finished.stdout);
    // A negative answer counts as a failed resolution too.
    let has_failed = output.lines().any(|line| line.contains("resolution failed") && !line.contains("ncache"));
    let is_insecure = output.contains("unsigned answer") || output.contains("; authoritative");
    match (has_failed, is_insecure, output.contains("fully validated")) {
        (false, true, _) => Ok((Security::Insecure, records_of(&finished.stdout))),
        (false, false, true) => Ok((Security::Secure, records_of(&finished.stdout))),
        _ => Err(output),
    }
}

/// `delv` does not print the CNAME that follows from a DNAME.
pub(crate) fn as_delv_shows(types: &str) -> String {
    types.replace("DNAME CNAME", "DNAME")
}

/// Verifies every signature in the responses of `server`, and returns `owner type` of the RRsets that have none.
///
/// Resolvers query again for the target of a CNAME and get no referrals from a stub, so they do not see all of them.
#[track_caller]
pub(crate) fn unsigned_rrsets(server: SocketAddr, queries: &[&str]) -> Vec<String> {
    // Debian's libraries are visible only to Debian's Python.
    let mut python = tool("/usr/bin/python3");
    python.arg(repository().join("tests/cli/program/signatures.py")).arg(server.port().to_string()).args(queries);
    let mut process = Process::start(&mut python);
    // The script verifies hundreds of signatures, which takes long while other tests use the cores.
    process.wait_within(2 * PATIENCE);
    records_of(&process.finish().expect_code(0).stdout)
}

/// A field of a record in the form `owner ttl class type data`.
pub(crate) fn field(record: &str, index: usize) -> &str {
    record.split(' ').nth(index).unwrap_or_default()
}

/// The type of each RRset in order, without signatures: `CNAME CNAME A`.
pub(crate) fn rrset_types(records: &[String]) -> String {
    let mut rrsets: Vec<_> = records.iter().map(|record| (field(record, 0), field(record, 3))).collect();
    rrsets.retain(|(_, record_type)| *record_type != "RRSIG");
    rrsets.dedup();
    rrsets.iter().map(|(_, record_type)| *record_type).collect::<Vec<_>>().join(" ")
}

/// A zone that `dnssec-signzone` signs with a key-signing key and a zone-signing key.
#[derive(Debug)]
pub(crate) struct OfflineSigner {
    apex: String,
    /// The DS record of the key-signing key.
    pub(crate) ds: String,
    /// The signed master file.
    pub(crate) file: PathBuf,
    scratch: Scratch,
}

impl OfflineSigner {
    #[track_caller]
    pub(crate) fn new(apex: &str) -> Self {
        Self::with_algorithm(apex, "ECDSAP256SHA256")
    }

    #[track_caller]
    pub(crate) fn with_algorithm(apex: &str, algorithm: &str) -> Self {
        let scratch = Scratch::new();
        let keygen = |flags: &[&str]| {
            bind_tool(&scratch.path(""), "dnssec-keygen", &[&["-q", "-a", algorithm], flags, &[apex]].concat())
        };
        keygen(&[]);
        let ds = bind_tool(&scratch.path(""), "dnssec-dsfromkey", &["-2", &keygen(&["-f", "KSK"])]);
        fs::create_dir(scratch.path("signed")).expect("a directory");
        Self { apex: apex.to_owned(), ds, file: scratch.path("signed/zone"), scratch }
    }

    /// Signs a master file and replaces [`Self::file`]. `flags` are those of `dnssec-signzone`.
    #[track_caller]
    pub(crate) fn sign(&self, unsigned: &str, flags: &[&str]) {
        fs::write(self.scratch.path("unsigned"), unsigned).expect("a master file");
        let arguments = [&["-q", "-S", "-n", "1", "-o", &self.apex, "-f", "output"], flags, &["unsigned"]].concat();
        bind_tool(&self.scratch.path(""), "dnssec-signzone", &arguments);
        replace(&self.file, &fs::read_to_string(self.scratch.path("output")).expect("a signed file"));
    }
}

/// The output of a program that must succeed in `directory`.
#[track_caller]
pub(crate) fn bind_tool(directory: &Path, program: &str, arguments: &[&str]) -> String {
    finish(tool(program).current_dir(directory).args(arguments)).expect_code(0).stdout.trim_end().to_owned()
}
