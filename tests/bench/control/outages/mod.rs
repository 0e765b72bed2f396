//! Outages without a setting: the chart's default values on real nodes, a real Unbound and real requests.
//!
//! A fault drops packets at a node's interface, so that its peers get no error, as in a real outage.

mod clients;

use std::{thread, time::Duration};

use e2e::{
    node::{Cluster, DUBLIN, Location, OHIO, TOKYO, Terminal, images::REPOSITORY, with_clusters},
    programs,
};

use crate::{Setup, report::Report};
use clients::Clients;

/// The default check leaves out the documentation ranges, which the load balancers of the manual use.
const OHIO_WEB: &str = "10.201.1.1";
const TOKYO_WEB: &str = "10.201.2.1";
const BOTH: [&str; 2] = [OHIO_WEB, TOKYO_WEB];

/// Longer than a failover and the TTL together.
const FAILOVER: Duration = Duration::from_secs(60);
/// Longer than the time after which an unreachable member leaves without any check.
const LONG_OUTAGE: Duration = Duration::from_secs(130);
/// The time for a first probe of each load balancer. After the grace period, a member is also no longer new.
const SETTLING: Duration = Duration::from_secs(65);
const TTL: f64 = 30.0;

const INSTALL: &str = "helm install mcdns deploy/chart --namespace kube-federation-system --create-namespace";
const ROLLOUT: &str = "kubectl --namespace kube-federation-system rollout status deployment/mcdns --timeout 5m";

/// Measures each topology. One that fails does not stop the other.
pub(crate) fn measure(setup: &Setup, report: &mut Report) {
    programs::MCDNS.get_or_init(|| setup.mcdns.clone());
    let [ohio, tokyo] = [at(OHIO, OHIO_WEB), at(TOKYO, TOKYO_WEB)];
    if setup.selects("single") {
        report.attempt("single", |report| with_clusters([DUBLIN, ohio, tokyo], |clusters| one_site(&clusters, report)));
    }
    if setup.selects("linked") {
        report.attempt("linked", |report| with_clusters([ohio, tokyo], |clusters| linked_sites(&clusters, report)));
    }
}

fn one_site([host, ohio, tokyo]: &[Cluster; 3], report: &mut Report) -> anyhow::Result<()> {
    let terminal = Terminal::new(&[("host", host), ("ohio", ohio), ("tokyo", tokyo)]);
    terminal.run(&format!("{INSTALL} {}", values()));
    for member in [ohio, tokyo] {
        deploy_web(member);
        terminal.run(&format!("mcdns join {}", member.location.name));
    }
    host.provision_load_balancers();
    host.terminal.run(ROLLOUT);
    let mut trial = Trial::start(&[host], report)?;

    disconnect(tokyo);
    trial.failover("a member loses power", OHIO_WEB, 7.0)?;
    trial.repair(tokyo)?;

    drop_packets(ohio, &format!("ip daddr {OHIO_WEB}"));
    trial.failover("its load balancer fails", TOKYO_WEB, 7.0)?;
    trial.repair(ohio)?;

    drop_packets(tokyo, "tcp dport 6443");
    trial.no_change("only its API server fails", LONG_OUTAGE)?;
    trial.repair(tokyo)?;

    drop_packets(host, "ip saddr { 10.200.1.0/24, 10.200.2.0/24, 10.201.0.0/16 }");
    trial.no_change("mcdns loses all members", LONG_OUTAGE)?;
    pass_packets(host);
    trial.no_change("it reconnects", FAILOVER)?;

    ohio.on_node("kill -STOP $(pidof kubelet)");
    drop_packets(ohio, &format!("ip daddr {OHIO_WEB}"));
    trial.failover("its nodes die, and its API server lives", TOKYO_WEB, 7.0)?;
    ohio.on_node("kill -CONT $(pidof kubelet)");
    trial.repair(ohio)?;

    for number in 2..=20 {
        let service = format!("web-{number}");
        expose(tokyo, &service);
        tokyo.add_load_balancer("shop", &service, &format!("10.201.2.{number}"));
    }
    thread::sleep(SETTLING);
    drop_packets(tokyo, &format!("ip daddr {TOKYO_WEB}"));
    trial.failover("one of its twenty load balancers fails", OHIO_WEB, 15.0)
}

fn linked_sites([ohio, tokyo]: &[Cluster; 2], report: &mut Report) -> anyhow::Result<()> {
    for site in [ohio, tokyo] {
        deploy_web(site);
        site.terminal.run(&format!("{INSTALL} {},site.join=true,hostMember.name={}", values(), site.location.name));
    }
    Terminal::new(&[("ohio", ohio), ("tokyo", tokyo)]).run("mcdns link ohio tokyo");
    for site in [ohio, tokyo] {
        site.provision_load_balancers();
        site.terminal.run(ROLLOUT);
    }
    let mut trial = Trial::start(&[ohio, tokyo], report)?;

    drop_packets(tokyo, &format!("ip daddr {TOKYO_WEB}"));
    trial.failover("a linked site's own load balancer fails", OHIO_WEB, 15.0)?;
    trial.repair(tokyo)?;

    disconnect(ohio);
    trial.hosts = vec![tokyo];
    trial.failover("a linked site's region is lost", TOKYO_WEB, 15.0)
}

/// Observes the name after each fault, and reports what it sees.
struct Trial<'a> {
    clients: Clients,
    /// The clusters whose name servers must give the expected answer.
    hosts: Vec<&'a Cluster>,
    report: &'a mut Report,
}

impl<'a> Trial<'a> {
    fn start(hosts: &[&'a Cluster], report: &'a mut Report) -> anyhow::Result<Self> {
        let clients = Clients::start(hosts)?;
        clients.until_served(hosts, &BOTH)?;
        thread::sleep(SETTLING);
        Ok(Self { clients, hosts: hosts.to_vec(), report })
    }

    fn failover(&mut self, fault: &str, survivor: &str, goal: f64) -> anyhow::Result<()> {
        let seen = self.clients.watch(&self.hosts, &[survivor], FAILOVER)?;
        for (what, times, goal) in
            [("the answer changes", seen.unexpected_answers, goal), ("clients fail", seen.failed_requests, goal + TTL)]
        {
            let seconds = times.last().copied().unwrap_or_default();
            let is_over = seconds + 1.0 < FAILOVER.as_secs_f64();
            let measured = format!("{}{seconds:.1} s", if is_over { "" } else { "more than " });
            self.report.at_most(format!("{fault}: {what}"), &format!("at most {goal} s"), goal, seconds, measured);
        }
        Ok(())
    }

    fn no_change(&mut self, fault: &str, time: Duration) -> anyhow::Result<()> {
        let seen = self.clients.watch(&self.hosts, &BOTH, time)?;
        for (what, times) in [("changed answers", seen.unexpected_answers), ("failed requests", seen.failed_requests)] {
            let count = u32::try_from(times.len())?;
            self.report.at_most(format!("{fault}: {what}"), "none", 0.0, count.into(), count.to_string());
        }
        Ok(())
    }

    fn repair(&self, cluster: &Cluster) -> anyhow::Result<()> {
        pass_packets(cluster);
        self.clients.until_served(&self.hosts, &BOTH)?;
        thread::sleep(SETTLING);
        Ok(())
    }
}

fn at(mut location: Location, web: &'static str) -> Location {
    location.web = web;
    location
}

/// The values that have no default.
fn values() -> String {
    format!("--set image.repository={REPOSITORY},domain.name=galactic,domain.zone=example.com")
}

fn deploy_web(cluster: &Cluster) {
    cluster.terminal.run("kubectl create namespace shop\nkubectl --namespace shop create deployment web --image nginx");
    expose(cluster, "web");
    cluster.provision_load_balancers();
}

fn expose(cluster: &Cluster, service: &str) {
    cluster.terminal.run(&format!(
        "kubectl --namespace shop expose deployment web --name {service} --type LoadBalancer --port 80
        kubectl --namespace shop label service {service} mcdns.io/publish=true"
    ));
}

/// Drops the packets from outside that match, before kube-proxy's rules see them.
fn drop_packets(cluster: &Cluster, matching: &str) {
    cluster.on_node(&format!(
        "nft add table ip outage
        nft 'add chain ip outage inbound {{ type filter hook prerouting priority raw; }}'
        nft 'add rule ip outage inbound iifname eth0 {matching} drop'"
    ));
}

/// Drops the packets in both directions.
fn disconnect(cluster: &Cluster) {
    drop_packets(cluster, "");
    cluster.on_node(
        "nft 'add chain ip outage outbound { type filter hook postrouting priority raw; }'
        nft add rule ip outage outbound oifname eth0 drop",
    );
}

fn pass_packets(cluster: &Cluster) {
    cluster.on_node("nft delete table ip outage");
}
