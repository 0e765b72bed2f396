//! A real Karmada with two members: `ohio` in Push mode and `paris` in Pull mode.

use std::{collections::BTreeMap, fs, path::PathBuf, process::Command, thread};

use serde_json::Value;
use support::{
    etcd::Etcd,
    free_address,
    process::{Process, logged},
    watchdog::Scratch,
};

use crate::{
    Api, World,
    api::Kind,
    authority::Authority,
    programs,
    server::{ADMINISTRATOR, ApiServer, tail},
    wait_for,
};

/// Karmada's Clusters, which its aggregated API server serves.
pub const CLUSTER: Kind = Kind { group: "apis/cluster.karmada.io/v1alpha1", plural: "clusters", namespaced: false };
/// ResourceBindings.
pub const BINDING: Kind = Kind { group: "apis/work.karmada.io/v1alpha2", plural: "resourcebindings", namespaced: true };
/// The names of the members.
pub const MEMBERS: [&str; 2] = ["ohio", "paris"];

/// The control plane and its members. Their API servers are named `karmada` and like the members.
pub struct Karmada {
    processes: BTreeMap<&'static str, Process>,
    member_controllers: Vec<Process>,
    servers: BTreeMap<&'static str, ApiServer>,
    etcd: Etcd,
    scratch: Scratch,
    /// Where Karmada is installed.
    prefix: PathBuf,
    /// Placeholders in the fixtures and in Karmada's manifests, with their values.
    substitutions: Vec<(&'static str, String)>,
}

impl Karmada {
    /// Starts everything with certificates from the world's authority, and waits until both members are Ready.
    pub fn start(world: &World) -> Self {
        let mut karmada = Self::prepare(world.authority());
        karmada.start_api_servers(world);
        karmada.run("aggregated-apiserver");
        karmada
            .kubectl("karmada", &["--recursive", "--filename", &karmada.prefix.join("_crds/bases").to_string_lossy()]);
        karmada.run("webhook");
        let webhooks =
            fs::read_to_string(karmada.prefix.join("deploy/webhook-configuration.yaml")).expect("a manifest");
        for manifest in [fixture("aggregation.yaml"), webhooks] {
            karmada.apply("karmada", &karmada.substitute(&manifest));
        }
        wait_for("Karmada serves Clusters", || karmada.api("karmada").list(CLUSTER));
        for program in ["controller-manager", "scheduler", "agent", "karmadactl"] {
            karmada.run(program);
        }
        for member in MEMBERS {
            wait_for(&format!("{member} is Ready"), || {
                for (program, process) in &mut karmada.processes {
                    assert!(process.ended().is_none_or(|status| status.success()), "{program} has failed");
                }
                let cluster = karmada.api("karmada").read(CLUSTER, member).map_err(|refused| refused.to_string())?;
                let conditions = &cluster["status"]["conditions"];
                let is_ready = |one: &Value| one["type"] == "Ready" && one["status"] == "True";
                conditions
                    .as_array()
                    .into_iter()
                    .flatten()
                    .any(is_ready)
                    .then_some(())
                    .ok_or_else(|| conditions.to_string())
            });
        }
        karmada
    }

    /// An administrator's client of one API server.
    pub fn api(&self, server: &str) -> &Api {
        &self.servers[server].api
    }

    /// The address of Karmada's API server.
    pub fn url(&self) -> String {
        self.servers["karmada"].url()
    }

    /// Applies YAML documents to one API server.
    pub fn apply(&self, server: &str, manifest: &str) {
        let file = self.scratch.file("manifest.yaml");
        fs::write(&file, manifest).expect("a writable file");
        self.kubectl(server, &["--filename", &file.to_string_lossy()]);
    }

    /// Starts one of Karmada's programs.
    pub fn run(&mut self, program: &'static str) {
        let mut command = Command::new(self.prefix.join("bin").join(program));
        command.env_clear().current_dir(self.scratch.path()).args(self.arguments(program));
        self.processes.insert(program, Process::spawn_group(logged(&mut command, &self.log(program))));
    }

    /// Kills one of Karmada's programs.
    pub fn kill(&mut self, program: &str) {
        self.processes.remove(program).expect("a running program").kill();
    }

    /// Installs Karmada, starts etcd, and writes the certificates.
    fn prepare(authority: &Authority) -> Self {
        let prefix = tools::KARMADA.path().ancestors().nth(2).expect("a prefix").to_owned();
        let (scratch, etcd, webhook) = (Scratch::new("karmada"), Etcd::spawn(), free_address());
        let front_authority = Authority::new("front proxy");
        let front = front_authority.issue("front-proxy-client", &[]);
        let server = authority.issue("karmada", &["127.0.0.1", "localhost", "aggregated.karmada-system.svc"]);
        for (file, text) in [
            ("ca.crt", authority.pem()),
            ("tls.crt", server.certificate.pem()),
            ("tls.key", server.key.serialize_pem()),
            ("front-ca.crt", front_authority.pem()),
            ("front.crt", front.certificate.pem()),
            ("front.key", front.key.serialize_pem()),
        ] {
            fs::write(scratch.file(file), text).expect("a writable file");
        }
        let substitutions = vec![
            ("$DIR", scratch.path().display().to_string()),
            ("$ETCD_PORT", etcd.port().to_string()),
            ("$AGGREGATED_PORT", free_address().port().to_string()),
            ("$WEBHOOK_PORT", webhook.port().to_string()),
            ("$CA_BUNDLE", authority.bundle()),
            ("{{caBundle}}", authority.bundle()),
            ("karmada-webhook.karmada-system.svc:443", webhook.to_string()),
        ];
        let (processes, member_controllers, servers) = Default::default();
        Self { processes, member_controllers, servers, etcd, scratch, prefix, substitutions }
    }

    fn start_api_servers(&mut self, world: &World) {
        let members = MEMBERS.map(|name| (name, Vec::new()));
        for (name, flags) in members.into_iter().chain([("karmada", self.arguments("kube-apiserver"))]) {
            let server = ApiServer::start_with(name, self.etcd.port(), world.authority(), world.identity(), flags);
            let kubeconfig = world.kubeconfig_for(&[(name, &server.url(), ADMINISTRATOR)]);
            fs::copy(kubeconfig, self.scratch.file(name)).expect("a writable file");
            self.servers.insert(name, server);
        }
        self.servers.values_mut().for_each(ApiServer::until_ready);
        self.substitutions.push(("$PULL_URL", self.servers["paris"].url()));
        let flags = self.arguments("kube-controller-manager");
        let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
        for name in MEMBERS {
            self.member_controllers.push(self.servers[name].start_controller_manager(&self.scratch.file(name), &flags));
        }
    }

    /// Repeats `kubectl apply` until it succeeds, because the webhook may still be starting.
    fn kubectl(&self, server: &str, arguments: &[&str]) {
        let mut command = Command::new(programs::kubectl());
        command.env_clear().env("HOME", self.scratch.path()).env("KUBECONFIG", self.scratch.file(server));
        command.args(["apply", "--server-side"]).args(arguments);
        wait_for("a manifest is applied", || tools::process::output(&mut command));
    }

    fn arguments(&self, program: &str) -> Vec<String> {
        let programs: BTreeMap<String, String> = serde_saphyr::from_str(&fixture("programs.yaml")).expect("YAML");
        let expand = |argument: &str| match argument.strip_suffix("$FREE") {
            Some(flag) => format!("{flag}{}", free_address()),
            None => self.substitute(argument),
        };
        programs[program].split_whitespace().map(expand).collect()
    }

    fn substitute(&self, text: &str) -> String {
        self.substitutions.iter().fold(text.to_owned(), |text, (placeholder, value)| text.replace(placeholder, value))
    }

    fn log(&self, program: &str) -> PathBuf {
        self.scratch.file(&format!("{program}.log"))
    }
}

impl Drop for Karmada {
    fn drop(&mut self) {
        if thread::panicking() {
            for program in self.processes.keys() {
                eprintln!("--- the log of Karmada's {program}\n{}", tail(&self.log(program)));
            }
        }
    }
}

/// Reads a file of `tests/e2e/karmada`.
pub fn fixture(name: &str) -> String {
    fs::read_to_string(programs::repository().join("tests/e2e/karmada").join(name)).expect("a fixture")
}
