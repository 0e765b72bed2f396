//! API servers, as processes that can be broken.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::Command,
};

use data_encoding::BASE64URL_NOPAD;
use rcgen::KeyPair;
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use serde_json::{Value, json};
use support::{
    etcd::Etcd,
    free_address,
    process::{Process, Signal, logged},
    watchdog::Scratch,
};

use crate::{
    Api,
    api::kinds,
    authority::{Authority, Identity},
    manifests::MEMBER_ACCOUNT,
    network,
    objects::SYSTEM,
    programs, wait_for,
};

/// Who issues the tokens of service accounts, unless a flag names another issuer.
pub const ISSUER: &str = "https://kubernetes.default.svc";

/// Seconds.
const DAY: i64 = 24 * 3600;

/// The administrator's token at every API server.
pub const ADMINISTRATOR: &str = "administrator";

/// An API server on top of an etcd.
pub struct ApiServer {
    /// Name of the cluster.
    pub name: String,
    /// Its port, at the address of its etcd.
    pub port: u16,
    /// Reads and writes as an administrator.
    pub api: Api,
    process: Process,
    scratch: Scratch,
    signer: KeyPair,
    etcd: SocketAddr,
    flags: Vec<String>,
}

impl ApiServer {
    /// Starts one; [`ApiServer::until_ready`] waits for it, so that several start beside each other.
    #[track_caller]
    pub fn start(name: &str, etcd: u16, authority: &Authority, identity: &Identity) -> Self {
        Self::start_with(name, etcd, authority, identity, Vec::new())
    }

    /// Starts one with additional flags.
    #[track_caller]
    pub fn start_with(name: &str, etcd: u16, authority: &Authority, identity: &Identity, flags: Vec<String>) -> Self {
        Self::start_at(name, (Ipv4Addr::LOCALHOST, etcd).into(), authority, identity, flags)
    }

    /// Starts one at the address of this etcd.
    #[track_caller]
    pub fn start_beside(name: &str, etcd: &Etcd, authority: &Authority) -> Self {
        let identity = authority.issue("kube-apiserver", &[&etcd.address().ip().to_string()]);
        Self::start_at(name, etcd.address(), authority, &identity, Vec::new())
    }

    #[track_caller]
    fn start_at(name: &str, etcd: SocketAddr, authority: &Authority, identity: &Identity, flags: Vec<String>) -> Self {
        let scratch = Scratch::new(name);
        let write = |file: &str, text: &str| fs::write(scratch.file(file), text).expect("a file that can be written");
        write("server.crt", &identity.certificate.pem());
        write("server.key", &identity.key.serialize_pem());
        let signer = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        write("accounts.key", &signer.serialize_pem());
        write("accounts.pub", &signer.public_key_pem());
        write("tokens.csv", &format!("{ADMINISTRATOR},administrator,administrator,\"system:masters\"\n"));
        let port = free_address().port();
        let api = Api::new(&format!("https://{}:{port}", etcd.ip()), authority.der(), ADMINISTRATOR);
        let process = Self::process(name, &scratch, port, etcd, &flags);
        Self { name: name.to_owned(), port, api, process, scratch, signer, etcd, flags }
    }

    /// Waits until it is ready.
    #[track_caller]
    pub fn until_ready(&mut self) {
        let (api, process, scratch) = (&self.api, &mut self.process, &self.scratch);
        wait_for(&format!("the API server of {} is ready", self.name), || {
            let log = || tail(&scratch.file("log"));
            if let Some(status) = process.ended() {
                panic!("the API server of {} ended with {status}\n{}", self.name, log());
            }
            api.is_ready().map_err(|refused| format!("{refused}\n{}", log()))
        });
    }

    /// Where it is.
    pub fn url(&self) -> String {
        format!("https://{}:{}", self.etcd.ip(), self.port)
    }

    /// The process ID.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// A token of the members' account that is signed as its own are, and was good until yesterday.
    #[track_caller]
    pub fn expired_token(&self) -> String {
        let now = jiff::Timestamp::now().as_second();
        self.token_between(now - 2 * DAY, now - DAY)
    }

    /// A token of the account of members from this second to that one, since 1970. Servers issue none for less than ten
    /// minutes; this one is signed with the server's key.
    #[track_caller]
    pub fn token_between(&self, begin: i64, end: i64) -> String {
        let account = self.api.read(kinds::SERVICE_ACCOUNT, &format!("{SYSTEM}/{MEMBER_ACCOUNT}")).expect("an account");
        let claims = json!({"iss": ISSUER, "aud": [ISSUER], "iat": begin, "nbf": begin,
            "exp": end, "sub": format!("system:serviceaccount:{SYSTEM}:{MEMBER_ACCOUNT}"),
            "kubernetes.io": {"namespace": SYSTEM,
                "serviceaccount": {"name": MEMBER_ACCOUNT, "uid": account["metadata"]["uid"]}}});
        let part = |value: &Value| BASE64URL_NOPAD.encode(value.to_string().as_bytes());
        let signed = format!("{}.{}", part(&json!({"alg": "ES256", "typ": "JWT"})), part(&claims));
        let chance = SystemRandom::new();
        let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &self.signer.serialize_der(), &chance);
        let signature = key.expect("a key").sign(&chance, signed.as_bytes()).expect("a signature");
        format!("{signed}.{}", BASE64URL_NOPAD.encode(signature.as_ref()))
    }

    /// Runs the controller that writes tokens into Secrets of service accounts, for as long as the result lives.
    #[track_caller]
    pub fn start_token_controller(&self, kubeconfig: &Path) -> Process {
        self.start_controller_manager(kubeconfig, &["--controllers=serviceaccount-token"])
    }

    /// Runs a controller manager with these flags, for as long as the result lives.
    #[track_caller]
    pub fn start_controller_manager(&self, kubeconfig: &Path, flags: &[&str]) -> Process {
        let mut command = Command::new(tools::KUBE_CONTROLLER_MANAGER.path());
        command.env_clear().args(flags).args(["--leader-elect=false", "--secure-port=0"]);
        command.arg("--service-account-private-key-file").arg(self.scratch.file("accounts.key"));
        Process::spawn_group(logged(command.arg("--kubeconfig").arg(kubeconfig), &self.scratch.file("controller.log")))
    }

    /// Ends it at once.
    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Stops it where it stands, with all connections open.
    pub fn suspend(&mut self) {
        self.process.signal(Signal::STOP);
    }

    /// Has it go on where it stood, or starts it again, and waits until it is ready.
    #[track_caller]
    pub fn revive(&mut self) {
        self.begin_again();
        self.until_ready();
    }

    /// The same without waiting.
    #[track_caller]
    pub fn begin_again(&mut self) {
        self.process.signal(Signal::CONT);
        if self.process.ended().is_some() {
            self.process = Self::process(&self.name, &self.scratch, self.port, self.etcd, &self.flags);
        }
    }

    fn process(name: &str, scratch: &Scratch, port: u16, etcd: SocketAddr, flags: &[String]) -> Process {
        let file = |name: &str| scratch.file(name).to_string_lossy().into_owned();
        let mut command = Command::new(programs::kube_apiserver());
        // Two cores are shared by many servers; what is left of the environment is not ours to know.
        command.env_clear().env("GOGC", "200").args([
            &format!("--etcd-servers=http://{etcd}"),
            &format!("--etcd-prefix=/{name}"),
            &format!("--secure-port={port}"),
            &format!("--bind-address={}", etcd.ip()),
            "--advertise-address=127.0.0.1",
            &format!("--cert-dir={}", file("made")),
            &format!("--tls-cert-file={}", file("server.crt")),
            &format!("--tls-private-key-file={}", file("server.key")),
            &format!("--service-account-key-file={}", file("accounts.pub")),
            &format!("--service-account-signing-key-file={}", file("accounts.key")),
            // The default of kubeadm, which the chart's examples assume.
            "--service-cluster-ip-range=10.96.0.0/12",
            "--authorization-mode=RBAC",
            &format!("--token-auth-file={}", file("tokens.csv")),
            "--disable-admission-plugins=ServiceAccount",
            "--endpoint-reconciler-type=none",
            "--enable-priority-and-fairness=false",
            "--profiling=false",
            // Ended by a signal, it ends.
            "--shutdown-delay-duration=0s",
        ]);
        if !flags.iter().any(|flag| flag.starts_with("--service-account-issuer=")) {
            command.arg(format!("--service-account-issuer={ISSUER}"));
        }
        command.args(flags);
        network::at(etcd.ip(), || Process::spawn_group(logged(&mut command, &scratch.file("log"))))
    }
}

/// The last lines of a log.
pub fn tail(file: &Path) -> String {
    let text = fs::read(file).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(40)..].join("\n")
}
