//! The chart in a host cluster, with the members `ohio` and `tokyo`, a few applications and a publisher for Route 53.

use std::fs;

use e2e::{
    Api, Mcdns, World,
    api::kinds,
    dns::Answer,
    kubelet::Kubelet,
    objects::{SYSTEM, service, service_record, slice, traffic_policy},
};
use serde_json::{Value, json};
use support::{
    process::wait_within,
    route53::{RecordSet, Route53, unlimited_quotas},
};

use super::{PATIENCE, terminal::Terminal};
use crate::tutorials::{start_pod, verdict_is_ok};

/// The numbers of the members.
pub(super) const OHIO: usize = 1;
pub(super) const TOKYO: usize = 2;
/// The addresses of their load balancers.
const ADDRESSES: [&str; 2] = ["192.0.2.1", "192.0.2.2"];

/// A labelled Service in both members.
pub(super) const WEB: &str = "web.shop.galactic.svc.example.com";
/// A labelled Service with a standby in Tokyo.
pub(super) const DB: &str = "db.shop.galactic.svc.example.com";
/// A name that exists only while there are previews.
pub(super) const PREVIEW: &str = "pr-0.previews.galactic.svc.example.com";
const PREVIEWS: usize = 12;

/// The names that are compared, with the members whose addresses they have while all is well.
const NAMES: [(&str, &[usize]); 8] = [
    (WEB, &[OHIO, TOKYO]),
    ("web.shop.galactic.svc.ap-northeast-1.example.com", &[TOKYO]),
    ("www.example.com", &[OHIO, TOKYO]),
    (DB, &[OHIO]),
    ("api.shop.galactic.svc.example.com", &[OHIO]),
    ("web.blog.galactic.svc.example.com", &[OHIO]),
    ("blog.example.com", &[OHIO]),
    (PREVIEW, &[]),
];

pub(super) struct Installation {
    pub(super) terminal: Terminal,
    pub(super) route53: Route53,
    hosted_zone: String,
    healthy: Answers,
    pod: Mcdns,
    _kubelet: Kubelet,
    pub(super) world: World,
}

/// What clients get from mcdns and from Route 53.
#[derive(Debug, Default, PartialEq)]
struct Answers {
    served: Vec<(&'static str, Result<Answer, String>)>,
    published: Vec<RecordSet>,
}

impl Installation {
    pub(super) fn new() -> Self {
        let world = World::empty(2);
        let route53 = Route53::start();
        let hosted_zone = route53.create_zone("example.com", false, &[]);
        let values_file = world.folder("values").join("values.yaml");
        fs::write(&values_file, values(&route53).to_string()).expect("a writable file");
        world.api(OHIO).node("node-1", "us-east-2", "us-east-2a");
        world.api(TOKYO).node("node-1", "ap-northeast-1", "ap-northeast-1a");
        let terminal = Terminal::new(&world);
        terminal.run(&format!(
            "helm install mcdns deploy/chart -n {SYSTEM} --create-namespace -f '{}'\nmcdns join ohio\nmcdns join tokyo",
            values_file.display()
        ));
        let variables =
            [("AWS_EC2_METADATA_DISABLED", "true"), ("AWS_ACCESS_KEY_ID", "test"), ("AWS_SECRET_ACCESS_KEY", "test")];
        let pod = start_pod(&world, &variables.map(|(name, value)| (name, value.to_owned())));
        let kubelet = Kubelet::start(&world);
        kubelet.run(&format!("{SYSTEM}/mcdns-0"), pod.admin, &json!({}));

        let mut installation =
            Self { terminal, route53, hosted_zone, healthy: Answers::default(), pod, _kubelet: kubelet, world };
        installation.deploy_applications();
        for (name, members) in NAMES {
            installation.until_served(name, members);
            installation.until_published(name, members);
        }
        installation.until_reported();
        installation.until_verdict_is_ok();
        installation.healthy = installation.answers();
        installation
    }

    fn deploy_applications(&self) {
        let host = self.world.host();
        host.namespace("shop");
        self.apply_policy("ohio", "Automatic");
        for member in [OHIO, TOKYO] {
            self.deploy(member, "shop/web", Some("www.example.com"));
            self.deploy(member, "shop/db", None);
        }
        self.deploy(OHIO, "blog/web", Some("blog.example.com"));
        self.api(OHIO).serve("shop/api", &[ADDRESSES[OHIO - 1]]);
        host.apply(kinds::SERVICE_RECORD, &service_record("shop/api", "galactic", &json!({})));
    }

    fn api(&self, member: usize) -> &Api {
        self.world.api(member)
    }

    /// Applies a labelled Service, `namespace/name`, with a ready Pod and a load balancer.
    fn deploy(&self, member: usize, name: &str, host_name: Option<&str>) {
        let mut object = service(name);
        object["metadata"]["labels"] = json!({"mcdns.io/publish": "true"});
        if let Some(host_name) = host_name {
            object["metadata"]["annotations"] = json!({"mcdns.io/hostname": host_name});
        }
        self.api(member).namespace(name.split_once('/').expect("a namespace").0);
        self.set_pods(member, name, 1, true);
        self.api(member).apply(kinds::SERVICE, &object);
        self.provision(member, name);
    }

    /// Gives a Service its load balancer address, as a cloud controller does.
    pub(super) fn provision(&self, member: usize, name: &str) {
        self.api(member).balance(kinds::SERVICE, name, &[ADDRESSES[member - 1]]);
    }

    /// Gives a labelled Service this number of Pods.
    pub(super) fn set_pods(&self, member: usize, name: &str, count: usize, is_ready: bool) {
        let mut object = slice(name, &["10.0.0.1"][..count], is_ready);
        object["metadata"]["labels"]["mcdns.io/publish"] = json!("true");
        self.api(member).apply(kinds::ENDPOINT_SLICE, &object);
    }

    /// Applies the TrafficPolicy of `shop/db`, which makes Tokyo the standby.
    pub(super) fn apply_policy(&self, primary: &str, failback: &str) {
        let spec = json!({"targetRefs": [{"kind": "Service", "name": "db"}],
            "failover": {"failback": failback, "tiers": [{"clusters": [primary]}, {"clusters": ["tokyo"]}]}});
        self.world.host().apply(kinds::TRAFFIC_POLICY, &traffic_policy("shop/db", &spec));
    }

    /// Creates so many record objects in the namespace `previews` that their deletion is held.
    pub(super) fn deploy_previews(&self) {
        self.world.host().namespace("previews");
        for number in 0..PREVIEWS {
            let name = format!("previews/pr-{number}");
            self.api(OHIO).serve(&name, &[ADDRESSES[OHIO - 1]]);
            self.world.host().apply(kinds::SERVICE_RECORD, &service_record(&name, "galactic", &json!({})));
        }
        for number in 0..PREVIEWS {
            self.until_published(&format!("pr-{number}.previews.galactic.svc.example.com"), &[OHIO]);
        }
    }

    pub(super) fn restart_pod(&mut self) {
        self.pod.stop();
        self.pod.revive();
    }

    /// Restarts the Pod with these discovery sources.
    pub(super) fn set_sources(&mut self, sources: &[&str]) {
        self.pod.configure(&json!({"sources": {"discovery": {"from": sources}}}));
        self.restart_pod();
    }

    /// Returns `mcdns status` for the Pod's admin port, as through a port-forward.
    pub(super) fn status_at_admin_port(&self) -> String {
        format!("mcdns status --admin {}", self.pod.admin)
    }

    /// Returns the names with addresses at Route 53.
    pub(super) fn published_names(&self) -> Vec<String> {
        self.answers().published.into_iter().map(|set| set.name).collect()
    }

    /// Waits until a name has the addresses of these members.
    #[track_caller]
    pub(super) fn until_served(&self, name: &str, members: &[usize]) {
        let expected: Vec<&str> = members.iter().map(|member| ADDRESSES[member - 1]).collect();
        wait_within(PATIENCE, &format!("{name} has {expected:?}"), || {
            let answer = self.pod.ask(name)?;
            if answer.data == expected { Ok(()) } else { Err(answer.to_string()) }
        });
    }

    /// Waits until the records of a name at Route 53 include the addresses of these members.
    #[track_caller]
    fn until_published(&self, name: &str, members: &[usize]) {
        wait_within(PATIENCE, &format!("{name} is published"), || {
            let mut sets = self.route53.records(&self.hosted_zone);
            sets.retain(|set| set.name.trim_end_matches('.') == name);
            let has = |address: &str| sets.iter().flat_map(|set| &set.values).any(|value| value == address);
            if members.iter().all(|member| has(ADDRESSES[member - 1])) { Ok(()) } else { Err(format!("{sets:?}")) }
        });
    }

    /// Waits until the site report has the labelled Services. A restart without discovery holds only reported names.
    fn until_reported(&self) {
        wait_within(PATIENCE, "the Services are reported", || {
            let records = self.terminal.output("mcdns records");
            let has_names = [WEB, DB, "blog.example.com"].iter().all(|name| records.contains(name));
            if has_names && !records.contains("no SiteReport") { Ok(()) } else { Err(records) }
        });
    }

    /// Waits until the verdict is ok, and the answers are those of the new installation.
    pub(super) fn until_restored(&self) {
        wait_within(PATIENCE, "the verdict is ok, and the answers are as before", || {
            verdict_is_ok(self.terminal.output("mcdns status"))?;
            let found = self.answers();
            if found == self.healthy { Ok(()) } else { Err(format!("expected {:?}\nfound    {found:?}", self.healthy)) }
        });
    }

    fn until_verdict_is_ok(&self) {
        wait_within(PATIENCE, "the verdict is ok", || verdict_is_ok(self.terminal.output("mcdns status")));
    }

    fn answers(&self) -> Answers {
        let mut published = self.route53.records(&self.hosted_zone);
        published.retain(|set| set.kind == "A");
        Answers { served: NAMES.iter().map(|(name, _)| (*name, self.pod.ask(name))).collect(), published }
    }
}

fn values(route53: &Route53) -> Value {
    let provider = json!({"endpoint": route53.endpoint(), "region": "us-east-1", "quotas": unlimited_quotas()});
    json!({
        "replicas": 1,
        "domain": {"name": "galactic", "zone": "example.com"},
        "advertise": ["203.0.113.53"],
        "settings": {
            "sources": {"kubernetes": {"health": {"grace": "3s"}}},
            "deletionGuard": {"settle": "5s"},
            // A health check would send probes to the addresses of the load balancers.
            "findings": {"accept": [{"code": "manual-without-check"}]},
            "publish": {"manager": "test", "to": [{"name": "aws", "zones": ["example.com"], "route53": provider}]},
        },
    })
}
