//! What the neighbour, in the namespace `saas`, does while the small team fails over.

use std::{
    net::{SocketAddr, TcpListener},
    path::Path,
    thread::{self, sleep},
    time::{Duration, Instant},
};

use anyhow::ensure;
use e2e::{api::kinds, backend::Backend, network::load_balancer, objects::traffic_policy, sites::Sites};
use serde_json::{Value, json};
use support::{
    free_address,
    route53::{RecordSet, Route53},
};

use super::{
    Times,
    team::{self, DEADLINE},
};

/// How long the team keeps moving after the neighbour's last write.
const AFTERMATH: Duration = Duration::from_secs(8);
/// The time in which the neighbour's probes start, or Route 53's bucket of changes refills.
const SETTLING: Duration = Duration::from_secs(15);
/// The time for the first publication of the neighbour's names.
const PUBLISHING: Duration = Duration::from_mins(3);
const POLL: Duration = Duration::from_millis(20);

fn hosts(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("h{number}.example.com")).collect()
}

/// Addresses for benchmarks (RFC 2544). Nothing probes them.
pub(super) fn targets(count: usize, network: usize) -> Vec<String> {
    (0..count).map(|number| format!("198.18.{}.{}", 2 * network + number / 250, number % 250 + 1)).collect()
}

pub(super) fn ingress(name: &str, hosts: &[String]) -> Value {
    let rules: Vec<Value> = hosts.iter().map(|host| json!({"host": host})).collect();
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"name": name, "namespace": "saas", "labels": {"mcdns.io/publish": "true"}},
        "spec": {"rules": rules}})
}

fn balance(sites: &Sites, addresses: &[String]) {
    sites["ohio"].api().balance(kinds::INGRESS, "saas/app", &addresses.iter().map(String::as_str).collect::<Vec<_>>());
}

fn create_ingress(sites: &Sites, hosts: &[String], addresses: &[String]) {
    sites["ohio"].api().create(kinds::INGRESS, &ingress("app", hosts));
    balance(sites, addresses);
}

/// Moves the team to another address repeatedly while the neighbour works.
fn during(sites: &Sites, work: impl FnOnce() + Send) -> anyhow::Result<Times> {
    let alone = team::median(|| team::move_and_return(sites))?;
    thread::scope(|scope| {
        let neighbour = scope.spawn(|| {
            work();
            sleep(AFTERMATH);
        });
        let mut beside = 0.0_f64;
        while !neighbour.is_finished() {
            beside = beside.max(team::move_and_return(sites)?);
        }
        Ok(Times { alone, beside })
    })
}

pub(super) fn large_ingress(program: &Path, divisor: usize) -> anyhow::Result<Times> {
    let sites = team::start(program, &json!({}))?;
    during(&sites, || {
        create_ingress(&sites, &hosts(5000 / divisor), &targets(150, 0));
        sleep(AFTERMATH);
        balance(&sites, &targets(150, 1));
    })
}

pub(super) fn large_service(program: &Path, divisor: usize) -> anyhow::Result<Times> {
    let sites = team::start(program, &json!({}))?;
    let apply = |network| {
        let annotations = json!({"external-dns.kubernetes.io/hostname": hosts(10_000 / divisor).join(","),
            "external-dns.kubernetes.io/target": targets(300, network).join(",")});
        let service = json!({"apiVersion": "v1", "kind": "Service", "spec": {"ports": [{"port": 80}]},
            "metadata": {"name": "app", "namespace": "saas", "annotations": annotations}});
        sites["ohio"].api().apply(kinds::SERVICE, &service);
    };
    during(&sites, || {
        apply(0);
        sleep(AFTERMATH);
        apply(1);
    })
}

pub(super) fn many_policies(program: &Path, divisor: usize) -> anyhow::Result<Times> {
    let sites = team::start(program, &json!({}))?;
    let names: Vec<String> = (0..500 / divisor).map(|number| format!("s{number}")).collect();
    for (name, address) in names.iter().zip(targets(names.len(), 0)) {
        let service = json!({"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": name, "namespace": "saas", "labels": {"mcdns.io/publish": "true"}},
            "spec": {"externalIPs": [address], "ports": [{"port": 80}]}});
        sites["ohio"].api().create(kinds::SERVICE, &service);
    }
    sleep(AFTERMATH);
    during(&sites, || {
        for name in &names {
            let spec = json!({"targetRefs": [{"kind": "Service", "name": name}], "ttl": 10});
            for site in sites.servers() {
                site.api().create(kinds::TRAFFIC_POLICY, &traffic_policy(&format!("saas/{name}"), &spec));
            }
        }
    })
}

pub(super) fn hanging_probes(program: &Path, divisor: usize) -> anyhow::Result<Times> {
    let sites = team::start(program, &json!({}))?;
    let port = free_address().port();
    let [mut primary, _standby] = team::addresses().map(|address| Backend::start((address, port).into()));
    let apply_policy = |name: &str, kind: &str, interval: &str| {
        let spec = json!({"targetRefs": [{"kind": kind, "name": name.split('/').next_back()}],
            "healthCheck": {"protocol": "HTTP", "port": port, "interval": interval, "timeout": interval}});
        sites["ohio"].api().apply(kinds::TRAFFIC_POLICY, &traffic_policy(name, &spec));
    };
    apply_policy("shop/web", "Service", "1s");
    let mut fail_and_recover = || -> anyhow::Result<f64> {
        sleep(Duration::from_secs(3));
        let start = Instant::now();
        primary.stop();
        let seconds = team::until_served(&sites, &team::addresses()[1..], start)?;
        primary.revive();
        team::until_served(&sites, &team::addresses(), Instant::now())?;
        Ok(seconds)
    };
    let alone = team::median(&mut fail_and_recover)?;
    // A listener that never accepts makes every probe wait for its timeout.
    let proxies = [1, 2, 3].map(|host| SocketAddr::from((load_balancer(1, host), port)));
    let _listeners = proxies.iter().map(TcpListener::bind).collect::<Result<Vec<_>, _>>()?;
    apply_policy("saas/app", "Ingress", "60s");
    create_ingress(&sites, &hosts(4000 / divisor), &proxies.map(|proxy| proxy.ip().to_string()));
    sleep(SETTLING);
    Ok(Times { alone, beside: team::slowest(fail_and_recover)? })
}

pub(super) fn mass_failover(program: &Path, divisor: usize) -> anyhow::Result<Times> {
    let published = Published::start(program)?;
    let alone = team::median(|| published.fail_and_recover())?;
    let hosts = hosts(2500 / divisor);
    create_ingress(&published.sites, &hosts, &targets(1, 0));
    let has_all = |sets: &[RecordSet]| sets.iter().filter(|set| set.values == targets(1, 0)).count() == hosts.len();
    ensure!(published.until(Instant::now(), PUBLISHING, has_all) < PUBLISHING, "the neighbour is not published");
    sleep(SETTLING);
    balance(&published.sites, &targets(1, 1));
    sleep(Duration::from_secs(2));
    Ok(Times { alone, beside: published.fail() })
}

pub(super) fn refused_names(program: &Path, divisor: usize) -> anyhow::Result<Times> {
    let published = Published::start(program)?;
    let alone = team::median(|| published.fail_and_recover())?;
    let hosts = hosts(120 / divisor);
    for host in &hosts {
        published.route53.refuse(host, Some("the name is not allowed"));
    }
    create_ingress(&published.sites, &hosts, &targets(1, 0));
    sleep(Duration::from_millis(500));
    Ok(Times { alone, beside: published.fail() })
}

/// Two sites that publish to a fake Route 53 with AWS's rate limits.
struct Published {
    sites: Sites,
    route53: Route53,
    zone: String,
}

impl Published {
    fn start(program: &Path) -> anyhow::Result<Self> {
        let route53 = Route53::start();
        route53.set_throttling(true);
        let zone = route53.create_zone("example.com", false, &[]);
        let to = json!({"name": "aws", "zones": ["example.com"],
            "route53": {"endpoint": route53.endpoint(), "region": "us-east-1"}});
        let sites = team::start(program, &json!({"publish": {"manager": "bench", "to": [to]}}))?;
        let published = Self { sites, route53, zone };
        ensure!(published.until_team_has(2, Instant::now(), PUBLISHING) < PUBLISHING, "the team is not published");
        Ok(published)
    }

    /// Returns the seconds until Route 53 has the team's failover.
    fn fail(&self) -> f64 {
        let start = Instant::now();
        team::set_ready(&self.sites, false);
        self.until_team_has(1, start, DEADLINE).as_secs_f64()
    }

    fn fail_and_recover(&self) -> anyhow::Result<f64> {
        let seconds = self.fail();
        team::set_ready(&self.sites, true);
        ensure!(self.until_team_has(2, Instant::now(), DEADLINE) < DEADLINE, "the team does not recover");
        sleep(Duration::from_secs(2));
        Ok(seconds)
    }

    fn until_team_has(&self, addresses: usize, start: Instant, deadline: Duration) -> Duration {
        let name = format!("{}.", team::NAME);
        let is_right = |set: &RecordSet| set.name == name && set.kind == "A" && set.values.len() == addresses;
        self.until(start, deadline, |sets| sets.iter().any(is_right))
    }

    /// Tests the zone only after a write, because copying it takes CPU time from mcdns.
    fn until(&self, start: Instant, deadline: Duration, holds: impl Fn(&[RecordSet]) -> bool) -> Duration {
        let mut seen = None;
        while start.elapsed() < deadline {
            let writes = self.route53.calls().remove("ChangeResourceRecordSets");
            if std::mem::replace(&mut seen, writes) != writes && holds(&self.route53.records(&self.zone)) {
                return start.elapsed();
            }
            sleep(POLL);
        }
        deadline
    }
}
