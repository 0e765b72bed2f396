//! Two linked sites with two replicas each, a further member, a signed and delegated zone, and a publisher.

use std::{env, fs, net::SocketAddr};

use e2e::{
    Api, Mcdns,
    api::kinds,
    authority::Authority,
    backend::Backend,
    load_balancer::LoadBalancer,
    mcdns::Wanted,
    network::{self, Network},
    objects::{SYSTEM, merge, slice, traffic_policy},
    programs,
    prometheus::Target,
    server::{ADMINISTRATOR, ApiServer},
    sites::Sites,
    until_equal, wait_for,
};
use serde_json::{Value, json};
use support::{etcd::Etcd, process::Signal, route53::Route53, watchdog::Scratch};

pub(super) const APEX: &str = "example.com";
pub(super) const SITES: [&str; 2] = ["ohio", "tokyo"];
pub(super) const DNS_SERVICE: &str = "kube-federation-system/mcdns";
/// The last octet of each site's name server address.
pub(super) const NAME_SERVER: u8 = 53;
/// The last octet and the port of the applications' load balancers.
pub(super) const BACKEND: u8 = 80;
pub(super) const BACKEND_PORT: u16 = 8000;

pub(super) struct Fleet<'a> {
    pub(super) network: &'a Network,
    pub(super) sites: Sites,
    /// The second replica of each site.
    pub(super) second: [Mcdns; 2],
    pub(super) load_balancers: [Option<LoadBalancer>; 2],
    /// A member of Ohio.
    pub(super) paris: ApiServer,
    pub(super) route53: Route53,
    pub(super) hosted_zone: String,
    parent: Mcdns,
    parent_serial: u32,
    _fixtures: ([Backend; 2], Etcd, Scratch),
}

impl<'a> Fleet<'a> {
    /// Installs the last release.
    pub(super) fn install(network: &'a Network) -> Self {
        let (scratch, route53) = (Scratch::new("alerts"), Route53::start());
        let (etcd, authority) = (Etcd::spawn(), Authority::new("paris"));
        let mut paris = ApiServer::start("paris", etcd.port(), &authority, &authority.server());
        fs::write(scratch.file("com.zone"), parent_zone(1, "")).expect("a writable file");
        let parent = Wanted::master_file(scratch.path().to_owned(), &scratch.file("com.zone")).start();
        let hosted_zone = route53.create_zone(APEX, false, &[]);
        let values = |region| values(region, parent.server, &route53);
        let mut sites =
            Sites::install_program(&programs::other_version(), &[("ohio", values(1)), ("tokyo", values(2))]);
        sites.link();

        paris.until_ready();
        paris.api.node("node-1", "r3", "z3");
        let kubeconfig = scratch.file("kubeconfig");
        fs::write(&kubeconfig, authority.kubeconfig(&[("paris", &paris.url(), ADMINISTRATOR)])).expect("a file");
        let kubeconfigs = env::join_paths([sites.kubeconfig(), kubeconfig]).expect("paths");
        programs::output(sites.command("join paris --host-cluster-context ohio").env("KUBECONFIG", kubeconfigs));

        let backends =
            [1, 2].map(|region| Backend::start((network::load_balancer(region, BACKEND), BACKEND_PORT).into()));
        let second = SITES.map(|site| sites[site].mcdns.replicate());
        let mut fleet = Self {
            network,
            sites,
            second,
            load_balancers: [None, None],
            paris,
            route53,
            hosted_zone,
            parent,
            parent_serial: 1,
            _fixtures: (backends, etcd, scratch),
        };
        for index in 0..SITES.len() {
            fleet.second[index].until_ready();
            fleet.expose(index, NAME_SERVER);
        }
        fleet.delegate(&fleet.ds());
        fleet
    }

    pub(super) fn api(&self, site: &str) -> &Api {
        self.sites[site].api()
    }

    /// Each site is a job.
    pub(super) fn targets(&self) -> Vec<Target> {
        let targets = self.sites.all().iter().zip(&self.second).flat_map(|(site, second)| {
            [("mcdns-1", site.mcdns.admin), ("mcdns-2", second.admin)].map(|(pod, address)| Target {
                job: site.name.clone(),
                pod: pod.to_owned(),
                address,
            })
        });
        targets.collect()
    }

    /// Applies the DNS Service of a site, with a load balancer at the address with this last octet.
    pub(super) fn expose(&mut self, index: usize, host: u8) {
        let site = &self.sites.all()[index];
        let is_dns = |object: &&Value| object["kind"] == "Service" && object["metadata"]["name"] == "mcdns";
        site.api().apply(kinds::SERVICE, site.chart.objects().iter().find(is_dns).expect("the DNS Service"));
        site.api().balance(kinds::SERVICE, DNS_SERVICE, &[&site.address(host)]);
        self.load_balancers[index] =
            Some(LoadBalancer::start(network::load_balancer(site.region, host), site.mcdns.server));
    }

    /// The DS record that the parent should have.
    pub(super) fn ds(&self) -> String {
        let line = format!("dnssec ds {APEX} --admin {}", self.sites["ohio"].mcdns.admin);
        wait_for("Ohio has a key", || self.sites.try_run(&line))
    }

    /// Gives the parent this DS record, and the zone's name servers with their glue.
    pub(super) fn delegate(&mut self, ds: &str) {
        let ask = |question: &str| wait_for(question, || self.sites["ohio"].mcdns.ask(question)).data;
        until_equal("each site has a name server", &SITES.len(), || ask("example.com NS").len());
        let mut records = vec![ds.to_owned()];
        for server in ask("example.com NS") {
            let server = server.trim_end_matches('.');
            records.push(format!("{APEX}. NS {server}.\n{server}. A {}", ask(server)[0]));
        }
        self.parent_serial += 1;
        let [next, file] = ["next", "com.zone"].map(|name| self.parent.folder().join(name));
        fs::write(&next, parent_zone(self.parent_serial, &records.join("\n"))).expect("a writable file");
        fs::rename(next, file).expect("a replaceable file");
        self.parent.signal(Signal::HUP);
    }

    /// Replaces the replicas, one at a time, by the program under test with these further settings and without state.
    pub(super) fn roll_out(&mut self, more: &Value) {
        let mut settings =
            json!({"selfCheck": {"interval": "1s", "resolver": self.parent.server, "service": DNS_SERVICE}});
        merge(&mut settings, more);
        for ((site, second), balancer) in
            SITES.into_iter().zip(&mut self.second).zip(self.load_balancers.iter().flatten())
        {
            let first = &mut self.sites[site].mcdns;
            let others = [second.server, first.server];
            for (replica, other) in [first, second].into_iter().zip(others) {
                balancer.forward_to(other);
                replica.stop();
                fs::remove_dir_all(replica.folder().join("state")).expect("a state directory");
                replica.configure(&settings);
                replica.replace(&programs::mcdns());
                replica.until_ready();
            }
        }
    }

    /// Runs a labelled Service, `namespace/name`, at both sites.
    pub(super) fn deploy(&self, name: &str) {
        for site in self.sites.all() {
            site.deploy(name, &site.address(BACKEND));
        }
    }

    /// Applies a policy that makes Tokyo the standby of the Service `target`.
    pub(super) fn prefer_ohio(&self, policy: &str, target: &str, more: &Value) {
        let mut spec = json!({"targetRefs": [{"kind": "Service", "name": target}], "ttl": 2,
            "failover": {"tiers": [{"clusters": ["ohio"]}, {"clusters": ["tokyo"]}]}});
        merge(&mut spec, more);
        self.api("ohio").apply(kinds::TRAFFIC_POLICY, &traffic_policy(policy, &spec));
    }

    pub(super) fn set_pods(&self, sites: &[&str], name: &str, addresses: &[&str], ready: bool) {
        let patch = json!({"endpoints": slice(name, addresses, ready)["endpoints"]});
        for site in sites {
            self.api(site).patch(kinds::ENDPOINT_SLICE, &format!("{name}-1"), "", &patch);
        }
    }

    /// Claims `www.example.com` with an Ingress in front of the Service of this name, at this last octet.
    pub(super) fn claim_www(&self, name: &str, host: u8) {
        self.api("ohio").ingress(name, "www.example.com", &[&self.sites["ohio"].address(host)]);
        self.api("ohio").patch(
            kinds::INGRESS,
            name,
            "",
            &json!({"metadata": {"labels": {"mcdns.io/publish": "true"}}}),
        );
    }

    pub(super) fn set_name_server(&self, value: Option<&str>) {
        for site in SITES {
            self.api(site).patch(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "", &json!({"nameServer": value}));
        }
    }

    /// Waits until every replica answers a name with the address of this site.
    pub(super) fn until_served_from(&self, name: &str, site: &str) {
        for replica in self.sites.all().iter().map(|site| &site.mcdns).chain(&self.second) {
            replica.until_data(name, &[&self.sites[site].address(BACKEND)]);
        }
    }
}

/// The value of the setting `publish`.
pub(super) fn publish(route53: &Route53, zones: &[&str]) -> Value {
    json!({"manager": "test",
        "to": [{"name": "aws", "zones": zones, "route53": {"endpoint": route53.endpoint(), "region": "us-east-1"}}]})
}

fn values(region: u8, parent: SocketAddr, route53: &Route53) -> Value {
    json!({
        "site": {"join": region > 1},
        "service": {"type": "LoadBalancer"},
        "advertise": [network::load_balancer(region, NAME_SERVER)],
        "settings": {
            "serve": {"zones": [{"apex": APEX, "dnssec": {"enabled": true, "maxTtl": "2s", "parentServers": [parent]}}]},
            "sources": {"kubernetes": {"health": {"grace": "3s"}}},
            "publish": publish(route53, &[APEX]),
        },
    })
}

fn parent_zone(serial: u32, records: &str) -> String {
    format!(
        "$ORIGIN com.\n$TTL 2\n@ SOA ns.invalid. hostmaster {serial} 3600 600 604800 2\n@ NS ns.invalid.\n{records}\n"
    )
}
