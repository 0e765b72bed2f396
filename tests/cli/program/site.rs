//! The demo federation with a state directory, TSIG keys and `serve.zones`, and the clients that update it.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use super::{Finished, Program, Scratch, finish, replace, run, text, tool};

/// The apex of the demo federation.
pub(crate) const APEX: &str = "example.com";
/// A Domain for [`APEX`].
pub(crate) const DOMAIN: &str = "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: Domain, domain: example.com, \
                      metadata: {name: fed, namespace: kube-federation-system}}";
/// The secret of the TSIG keys `acme` and `admin`, both HMAC-SHA256.
pub(crate) const SECRET: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
/// A field of a zone that lets the key `admin` change everything.
pub(crate) const ADMIN_GRANT: &str = "update: [{key: admin, names: ['*'], types: [ANY]}]";

/// The files of one installation.
#[derive(Debug)]
pub(crate) struct Site(Scratch);

impl Site {
    /// `zones` are the entries of `serve.zones`, in flow style. `DIR` in them stands for the directory of the site.
    pub(crate) fn new(zones: &[&str]) -> Self {
        let site = Self(Scratch::new());
        site.0.copy_of("deploy/demo/two-regions");
        site.configure(zones);
        site
    }

    /// Writes the settings for the next start.
    pub(crate) fn configure(&self, zones: &[&str]) {
        let key = |name, algorithm, secret| format!("{{name: {name}, algorithm: {algorithm}, secret: '{secret}'}}");
        let transfer = conformance::secondaries::key();
        let keys = [
            key("acme", "hmac-sha256", SECRET),
            key("admin", "hmac-sha256", SECRET),
            key(transfer.name, transfer.algorithm, transfer.secret),
        ];
        let zones = zones.join(", ").replace("DIR/", text(&self.path("")));
        let settings = format!(
            "version: 1\nclients: {{networks: [{{cidr: 203.0.113.0/24, region: ap-northeast-1}}]}}\n\
             serve:\n  advertise: [127.0.0.1]\n  keys: [{}]\n  zones: [{zones}]\n",
            keys.join(", ")
        );
        self.write("settings.yaml", &settings);
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path(name)
    }

    pub(crate) fn write(&self, name: &str, content: &str) -> PathBuf {
        replace(&self.path(name), content);
        self.path(name)
    }

    #[track_caller]
    pub(crate) fn start(&self) -> Program {
        self.start_at(([127, 0, 0, 1], 0).into())
    }

    #[track_caller]
    pub(crate) fn start_at(&self, address: SocketAddr) -> Program {
        let [federation, state, settings] = ["federation", "state", "settings.yaml"].map(|name| self.path(name));
        let files = [text(&federation), "--state-dir", text(&state), "--settings", text(&settings)];
        Program::start(&[&["run", "--listen", &address.to_string(), "--admin", "127.0.0.1:0"], &files[..]].concat())
    }
}

/// A master file with SOA, NS and these lines.
pub(crate) fn master_file(apex: &str, serial: u32, lines: &str) -> String {
    format!(
        "$ORIGIN {apex}.\n$TTL 60\n@ SOA ns1 hostmaster {serial} 3600 600 604800 30\n@ NS ns1\nns1 A 127.0.0.1\n{lines}"
    )
}

impl Program {
    /// Runs `mcdns dnssec` against this server.
    #[track_caller]
    pub(crate) fn dnssec(&self, arguments: &[&str]) -> Finished {
        run(&[&["dnssec", "--admin", &self.admin.to_string()], arguments].concat())
    }

    /// The line that `mcdns dnssec ds` prints.
    #[track_caller]
    pub(crate) fn ds(&self, apex: &str) -> String {
        self.dnssec(&["ds", apex]).expect_code(0).stdout.trim_end().to_owned()
    }

    /// Sends an update of [`APEX`] with the key `admin`, which must succeed.
    #[track_caller]
    pub(crate) fn update(&self, lines: &str) {
        assert_eq!(self.update_with("nsupdate", Some(("admin", SECRET)), lines), "NOERROR", "{}", self.log());
    }

    /// Sends an update of [`APEX`] and returns the response code. `client` is a program with its flags.
    #[track_caller]
    pub(crate) fn update_with(&self, client: &str, key: Option<(&str, &str)>, lines: &str) -> String {
        let scratch = Scratch::new();
        let key = key.map_or_default(|(name, secret)| format!("key hmac-sha256:{name} {secret}\n"));
        let (ip, port) = (self.server.ip(), self.server.port());
        let script = format!("server {ip} {port}\n{key}zone {APEX}.\n{lines}\nsend\n");
        fs::write(scratch.path("script"), script).expect("a script");
        let mut words = client.split(' ');
        let mut command = tool(words.next().expect("a program"));
        let finished = finish(command.args(words).arg(scratch.path("script")));
        if finished.code == Some(0) {
            return "NOERROR".to_owned();
        }
        let output = finished.summary();
        let codes = ["BADSIG", "BADKEY", "REFUSED", "NOTAUTH", "NOTZONE", "SERVFAIL", "YXDOMAIN", "NXRRSET"];
        codes.into_iter().find(|code| output.contains(code)).map_or_else(|| output.clone(), str::to_owned)
    }
}

/// The records of a transfer as `dig` prints them, with single spaces. `kind` is `AXFR` or `IXFR=serial`.
#[track_caller]
pub(crate) fn transfer(server: SocketAddr, apex: &str, kind: &str) -> Vec<String> {
    let reply = super::dig::Dig::ask(server, &format!("{apex} {kind} +tcp"));
    // `dig` prints a transfer without section headings.
    if super::has_tools() { records_of(&reply.text) } else { reply.answer }
}

/// The lines of `text` that are not comments, with single spaces.
pub(crate) fn records_of(text: &str) -> Vec<String> {
    let records = text.lines().filter(|line| !line.is_empty() && !line.starts_with(';'));
    records.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// Starts a server with its output in `log`, and waits until it accepts connections at `address`.
#[track_caller]
pub(crate) fn start_server(command: &mut std::process::Command, log: &Path, address: SocketAddr) -> super::Process {
    let child = super::Process::spawn(support::process::logged(command, log));
    super::eventually(&format!("{command:?} listens"), || {
        std::net::TcpStream::connect(address).map_err(|_| fs::read_to_string(log).unwrap_or_default())
    });
    child
}
