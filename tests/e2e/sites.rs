//! Several installations, each in a cluster of its own, with the chart's settings and permissions.
//!
//! Site number N, counted from 1, is in [region](crate::network) N and has the locality `rN`, `zN`. Its cluster and its
//! kubeconfig context have its name.

use std::{
    fs,
    ops::{Index, IndexMut},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

use serde_json::{Value, json};
use support::{etcd::Etcd, watchdog::Scratch};

use crate::{
    Api, Mcdns,
    api::{kinds, pretty},
    authority::Authority,
    manifests::{Manifests, parse},
    mcdns::{Wanted, request},
    network,
    objects::{merge, service, slice},
    programs,
    server::{ADMINISTRATOR, ApiServer},
};

/// The sites of one test, indexed by name. If it fails, their logs and objects are saved in `target/site-logs`.
pub struct Sites {
    all: Vec<Site>,
    program: PathBuf,
    authority: Authority,
    scratch: Scratch,
}

/// One cluster with one replica.
pub struct Site {
    /// The name of the site.
    pub name: String,
    /// The number of its region.
    pub region: u8,
    /// Its replica. That of an agent has no ports.
    pub mcdns: Mcdns,
    /// Its API server.
    pub server: ApiServer,
    /// What the chart rendered for it.
    pub chart: Manifests,
    etcd: Etcd,
    is_agent: bool,
}

impl Sites {
    /// Installs and links sites. The servers get `values` in addition to the default chart values.
    #[track_caller]
    pub fn linked(servers: &[&str], agents: &[&str], values: &Value) -> Self {
        let mut sites = Self::install(servers, agents, values);
        sites.link();
        sites
    }

    /// Installs sites without linking them. All servers but the first have `site.join`.
    #[track_caller]
    pub fn install(servers: &[&str], agents: &[&str], values: &Value) -> Self {
        let servers = servers.iter().enumerate().map(|(index, &name)| {
            let mut own = json!({"site": {"join": index > 0}});
            merge(&mut own, values);
            (name, own)
        });
        let agents = agents.iter().map(|&name| (name, json!({"site": {"role": "agent"}})));
        Self::install_each(&servers.chain(agents).collect::<Vec<_>>())
    }

    /// Installs sites, each with its own additional chart values.
    #[track_caller]
    pub fn install_each(sites: &[(&str, Value)]) -> Self {
        Self::install_program(&programs::mcdns(), sites)
    }

    /// Like [`Sites::install_each`], with this binary for the replicas and the commands.
    #[track_caller]
    pub fn install_program(program: &Path, sites: &[(&str, Value)]) -> Self {
        let (authority, scratch) = (Authority::new("sites of a test"), Scratch::new("sites"));
        let all: Vec<Site> = thread::scope(|scope| {
            let mut threads = Vec::new();
            for (region, (name, values)) in (1..).zip(sites) {
                let (authority, folder) = (&authority, scratch.file(name));
                threads.push(scope.spawn(move || Site::install(program, name, region, values, authority, &folder)));
            }
            threads.into_iter().map(|thread| thread.join().expect("an installed site")).collect()
        });
        let sites = Self { all, program: program.to_owned(), authority, scratch };
        sites.write_kubeconfig();
        sites
    }

    /// Replaces a site with a new cluster, and installs it with these additional chart values.
    #[track_caller]
    pub fn rebuild(&mut self, name: &str, values: &Value) {
        self[name].kill();
        let folder = self.scratch.file(name);
        fs::remove_dir_all(&folder).expect("a removable directory");
        self[name] = Site::install(&self.program, name, self[name].region, values, &self.authority, &folder);
        self.write_kubeconfig();
    }

    fn write_kubeconfig(&self) {
        let urls: Vec<String> = self.all.iter().map(|site| site.server.url()).collect();
        let contexts: Vec<_> =
            self.all.iter().zip(&urls).map(|(site, url)| (&*site.name, &**url, ADMINISTRATOR)).collect();
        fs::write(self.kubeconfig(), self.authority.kubeconfig(&contexts)).expect("a writable file");
    }

    /// Runs `mcdns link` for all sites, and waits until the servers are ready.
    #[track_caller]
    pub fn link(&mut self) {
        let argument = |site: &Site| format!("{}{}", if site.is_agent { "--agent " } else { "" }, site.name);
        self.run(&format!("link --timeout 3m {}", self.all.iter().map(argument).collect::<Vec<_>>().join(" ")));
        for site in self.all.iter_mut().filter(|site| !site.is_agent) {
            site.mcdns.until_ready();
        }
    }

    /// All sites, in the order of their regions.
    pub fn all(&self) -> &[Site] {
        &self.all
    }

    /// The sites that are not agents.
    pub fn servers(&self) -> impl Iterator<Item = &Site> {
        self.all.iter().filter(|site| !site.is_agent)
    }

    /// The administrator's kubeconfig. The first site is its current context.
    pub fn kubeconfig(&self) -> PathBuf {
        self.scratch.file("kubeconfig")
    }

    /// A client of a site's API server that uses this token.
    pub fn client(&self, site: &str, token: &str) -> Api {
        Api::new(&self[site].server.url(), self.authority.der(), token)
    }

    /// `mcdns` with these arguments and the administrator's kubeconfig.
    pub fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.env_clear().env("KUBECONFIG", self.kubeconfig()).env("MCDNS_ALLOW_LOOPBACK_TARGETS", "true");
        command.env("AWS_EC2_METADATA_DISABLED", "true").args(line.split_whitespace()).stdin(Stdio::null());
        command
    }

    /// Runs a command that must succeed, and returns its standard output.
    #[track_caller]
    pub fn run(&self, line: &str) -> String {
        programs::output(&mut self.command(line))
    }

    /// Returns the standard output of a command, or both streams if it fails.
    pub fn try_run(&self, line: &str) -> Result<String, String> {
        programs::try_output(&mut self.command(line))
    }

    /// Saves the logs, findings, metrics and objects of all sites in a folder with this name.
    pub fn save_logs(&self, name: &str) {
        let test = thread::current().name().unwrap_or("test").replace("::", ".");
        let folder = programs::repository().join("target/site-logs").join(test).join(name);
        let saved = fs::create_dir_all(&folder).and_then(|()| self.all.iter().try_for_each(|site| site.save(&folder)));
        match saved {
            Ok(()) => eprintln!("--- logs and objects are in {}", folder.display()),
            Err(error) => eprintln!("--- cannot write {}: {error}", folder.display()),
        }
    }

    fn position(&self, name: &str) -> usize {
        self.all.iter().position(|site| site.name == name).unwrap_or_else(|| panic!("no site {name}"))
    }
}

impl Index<&str> for Sites {
    type Output = Site;

    fn index(&self, name: &str) -> &Site {
        &self.all[self.position(name)]
    }
}

impl IndexMut<&str> for Sites {
    fn index_mut(&mut self, name: &str) -> &mut Site {
        let position = self.position(name);
        &mut self.all[position]
    }
}

impl Drop for Sites {
    fn drop(&mut self) {
        if thread::panicking() {
            self.save_logs("end");
        }
    }
}

impl Site {
    /// The cluster, as its administrator sees it.
    pub fn api(&self) -> &Api {
        &self.server.api
    }

    /// A load balancer address in the site's region.
    pub fn address(&self, host: u8) -> String {
        network::load_balancer(self.region, host).to_string()
    }

    /// Applies a labelled Service, `namespace/name`, with a ready endpoint and this load balancer address.
    #[track_caller]
    pub fn deploy(&self, name: &str, address: &str) {
        self.api().namespace(name.split_once('/').expect("a namespace").0);
        for (kind, mut object) in
            [(kinds::SERVICE, service(name)), (kinds::ENDPOINT_SLICE, slice(name, &["10.0.0.1"], true))]
        {
            object["metadata"]["labels"]["mcdns.io/publish"] = json!("true");
            self.api().apply(kind, &object);
        }
        self.api().balance(kinds::SERVICE, name, &[address]);
    }

    /// Kills the replica, the API server and etcd. Their files stay.
    pub fn kill(&mut self) {
        self.mcdns.kill();
        self.server.kill();
        self.etcd.kill();
    }

    /// Starts everything again after [`Site::kill`], without waiting until the replica is ready.
    #[track_caller]
    pub fn revive(&mut self) {
        self.revive_cluster();
        self.mcdns.revive();
    }

    /// Starts only etcd and the API server again.
    #[track_caller]
    pub fn revive_cluster(&mut self) {
        network::at(self.etcd.address().ip(), || self.etcd.revive());
        self.server.revive();
    }

    /// Kills the replica, and starts one without state.
    #[track_caller]
    pub fn replace_pod(&mut self) {
        self.mcdns.kill();
        let state = self.mcdns.folder().join("state");
        if state.exists() {
            fs::remove_dir_all(state).expect("a removable directory");
        }
        self.mcdns.revive();
    }

    fn install(program: &Path, name: &str, region: u8, more: &Value, authority: &Authority, folder: &Path) -> Self {
        let (address, is_agent) = (network::machine(region), more["site"]["role"] == "agent");
        let mut etcd = Etcd::prepare(address);
        network::at(address, || etcd.revive());
        let mut server = ApiServer::start_beside(name, &etcd, authority);
        let mut values = json!({"hostMember": {"name": name}, "domain": {"name": "galactic", "zone": "example.com"},
            "log": {"format": "text"}, "settings": {"allowLoopbackTargets": true}});
        if !is_agent {
            values["advertise"] = json!([address]);
        }
        merge(&mut values, more);
        let chart = Manifests::of_values(&values);
        server.until_ready();
        chart.install(&server.api);
        server.api.namespace("shop");
        server.api.node("node-1", &format!("r{region}"), &format!("z{region}"));
        for object in chart.objects() {
            match object["kind"].as_str() {
                Some("ConfigMap") => server.api.apply(kinds::CONFIG_MAP, object),
                Some("Domain") => server.api.apply(kinds::DOMAIN, object),
                Some("KubeFedCluster") => server.api.apply(kinds::CLUSTER, object),
                _ => continue,
            };
        }

        let settings = chart.settings();
        let (kubeconfig, token) = (folder.join("kubeconfig"), server.api.token(&chart.account(), 3600));
        let variable =
            chart.objects().iter().find_map(|object| object.pointer("/spec/template/spec/containers/0/env/0"));
        let [key, value] =
            ["name", "value"].map(|field| variable.and_then(|one| one[field].as_str()).expect("a site name"));
        let wanted = Wanted::without_kubernetes(folder.to_owned())
            .program(program)
            .settings(&parse(&settings)[0])
            .kubeconfig(&kubeconfig)
            .variable(key, value)
            .variable("AWS_EC2_METADATA_DISABLED", "true")
            .variable("AWS_ACCESS_KEY_ID", name)
            .variable("AWS_SECRET_ACCESS_KEY", "test");
        fs::write(&kubeconfig, authority.kubeconfig(&[(name, &server.url(), &token)])).expect("a writable file");
        Self { name: name.to_owned(), region, mcdns: wanted.start_at(address), server, chart, etcd, is_agent }
    }

    fn save(&self, folder: &Path) -> std::io::Result<()> {
        let file = |extension: &str| folder.join(format!("{}.{extension}", self.name));
        fs::copy(self.mcdns.folder().join("log"), file("log"))?;
        // Requests to a lost region or a stopped process would hang.
        if !self.is_agent && is_running(self.mcdns.id()) {
            for path in ["/readyz", "/metrics", "/api/v1/findings", "/api/v1/sites"] {
                let page = request(self.mcdns.admin, "GET", path, None).map_or_else(|error| error, |(_, body)| body);
                fs::write(file(path.rsplit('/').next().unwrap_or(path)), page)?;
            }
        }
        if is_running(self.server.id()) {
            let own = [kinds::SITE, kinds::SITE_REPORT, kinds::TRAFFIC_POLICY, kinds::DRAIN];
            let others = [kinds::DOMAIN, kinds::CLUSTER, kinds::LEASE, kinds::CONFIG_MAP];
            let list = |kind| self.api().list(kind).unwrap_or_default();
            let mut objects: Vec<Value> = own.into_iter().chain(others).flat_map(list).collect();
            for object in &mut objects {
                object["metadata"]["managedFields"].take();
            }
            fs::write(file("json"), pretty(&objects.into()))?;
        }
        Ok(())
    }
}

fn is_running(process: u32) -> bool {
    fs::read_to_string(format!("/proc/{process}/status")).is_ok_and(|status| !status.contains("(stopped)"))
}
