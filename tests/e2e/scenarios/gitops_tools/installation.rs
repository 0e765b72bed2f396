//! The steps that an operator takes with either tool.
//!
//! The host cluster and `ohio-1` both run three Services. `web` has a policy that prefers Ohio, `cart` is drained in Ohio,
//! and `news` has neither.

use e2e::{
    Api,
    api::{Kind, Refused, kinds},
    manifests,
    objects::{SYSTEM, merge, service, slice, traffic_policy},
    until_equal, wait_for,
};
use serde_json::{Value, json};

use super::{
    Tool,
    platform::Platform,
    pods::{items, text},
};

pub(super) const HOST: &str = "192.0.2.1";
const OHIO: &str = "192.0.2.2";
const DEPLOYMENT: Kind = Kind { group: "apis/apps/v1", plural: "deployments", namespaced: true };
const POLICY_FILE: &str = "mcdns/objects/traffic/web.yaml";
const DRAIN_FILE: &str = "mcdns/objects/traffic/cart.yaml";
const MEMBER_FILE: &str = "mcdns/objects/members/ohio-1.yaml";

pub(super) struct Installation<'a, T> {
    pub(super) platform: &'a Platform,
    pub(super) tool: T,
    /// The content of `mcdns/values.yaml`.
    pub(super) values: Value,
    member: Value,
}

pub(super) fn name_of(service: &str) -> String {
    format!("{service}.shop.galactic.svc.example.com")
}

/// Creates a labelled Service in the namespace `shop`.
pub(super) fn deploy(api: &Api, name: &str, address: &str) {
    let name = format!("shop/{name}");
    api.namespace("shop");
    api.node("node-1", "us-east-2", "us-east-2a");
    for (kind, mut object) in
        [(kinds::SERVICE, service(&name)), (kinds::ENDPOINT_SLICE, slice(&name, &["10.0.0.1"], true))]
    {
        object["metadata"]["labels"]["mcdns.io/publish"] = json!("true");
        api.apply(kind, &object);
    }
    api.balance(kinds::SERVICE, &name, &[address]);
}

fn policy(primary: &str) -> Value {
    let tiers = json!([{"clusters": [primary]}, {"clusters": ["host"]}]);
    let spec =
        json!({"targetRefs": [{"kind": "Service", "name": "web"}], "failover": {"tiers": tiers, "failback": "Manual"}});
    traffic_policy("shop/web", &spec)
}

/// `scope` is the name of the field that limits the drain.
fn drain(scope: &str) -> Value {
    json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Drain", "metadata": {"name": "cart", "namespace": SYSTEM},
        "spec": {"cluster": "ohio-1", "over": "0s", scope: ["shop/cart"]}})
}

impl<'a, T: Tool> Installation<'a, T> {
    /// Installs the chart, a member, a policy and a Drain.
    pub(super) fn follow_guide(platform: &'a Platform, tool: T) -> Self {
        let world = &platform.world;
        let guide = &platform.guide;
        for name in ["web", "cart", "news"] {
            deploy(world.host(), name, HOST);
            deploy(world.api(1), name, OHIO);
        }
        let mut values = manifests::parse(&guide.values).swap_remove(0);
        // A drain waits for one TTL.
        merge(&mut values, &json!({"settings": {"sources": {"discovery": {"ttl": 1}}}}));
        platform.run(&guide.prepare);
        platform.write("mcdns/values.yaml", &values);
        platform.commit();
        tool.install();
        let member = manifests::parse(&guide.cluster_at(world.port(1).expect("a member"))).swap_remove(0);
        let this = Self { platform, tool, values, member };
        this.until_healthy();
        platform.pods.until_answer(&name_of("news"), &[HOST]);

        let first_pods = platform.pods.uids();
        platform.run(&guide.add_member);
        platform.write(MEMBER_FILE, &this.member);
        this.push();
        platform.pods.until_answer(&name_of("news"), &[HOST, OHIO]);
        platform.write(POLICY_FILE, &policy("ohio-1"));
        platform.write(DRAIN_FILE, &drain("records"));
        this.push();
        this.until_healthy();
        platform.run(&guide.wait);
        platform.run(&format!("kubectl wait drain/cart --namespace {SYSTEM} --for condition=Drained --timeout 3m"));
        this.assert_answers(OHIO);
        assert_eq!(platform.pods.uids(), first_pods, "a commit that leaves the chart alone has replaced the Pods");
        this
    }

    /// Commits a refused edit and a misspelt field, and corrects each.
    pub(super) fn survive_mistakes(&self) {
        let mistakes = [
            (POLICY_FILE, policy("ohoi-1"), policy("ohio-1"), T::REFUSAL),
            (DRAIN_FILE, drain("record"), drain("records"), "has an unknown field; the known fields are cluster,"),
        ];
        for (file, wrong, right, report) in mistakes {
            self.platform.write(file, &wrong);
            self.push();
            self.until_problem(report);
            self.assert_answers(OHIO);
            self.platform.write(file, &right);
            self.push();
            self.until_healthy();
        }
    }

    /// Pins and cordons with commands, lets the tool apply those objects again, and ends a drain that is in Git.
    pub(super) fn operate_beside_git(&mut self) {
        let platform = self.platform;
        platform.run("mcdns pin web --namespace shop --to host --context host");
        platform.run("mcdns cordon ohio-1 --context host");
        platform.pods.until_answer(&name_of("news"), &[HOST]);
        for (file, mut object) in [(POLICY_FILE, policy("ohio-1")), (MEMBER_FILE, self.member.clone())] {
            object["metadata"]["labels"] = json!({"edited": "yes"});
            platform.write(file, &object);
        }
        self.change_port();
        assert_eq!(platform.pods.answer(&name_of("news")), Ok(vec![HOST.to_owned()]));
        platform.run("mcdns uncordon ohio-1 --context host");
        platform.pods.until_answer(&name_of("news"), &[HOST, OHIO]);
        self.assert_pinned();

        let printed = platform.run("mcdns undrain ohio-1 --context host 2>&1");
        assert!(printed.contains(&format!("warning: {} manages Drain cart", T::NAME)), "{printed}");
        self.push();
        self.until_healthy();
        platform.pods.until_answer(&name_of("cart"), &[HOST]);
        platform.run(&format!("rm {DRAIN_FILE}"));
        self.push();
        self.until_healthy();
        platform.pods.until_answer(&name_of("cart"), &[HOST, OHIO]);
    }

    fn change_port(&mut self) {
        self.change_values(&json!({"ports": {"dns": 5354}}));
        self.until_healthy();
        let deployment = self.deployment().expect("a Deployment");
        let ports = items(&deployment["spec"]["template"]["spec"]["containers"][0]["ports"]);
        let ports = ports.filter(|port| text(&port["name"]).starts_with("dns"));
        let mut ports: Vec<_> =
            ports.map(|port| format!("{}/{}", port["containerPort"], text(&port["protocol"]))).collect();
        ports.sort();
        assert_eq!(ports, ["5354/TCP", "5354/UDP"]);
        wait_for("the rollout has ended", || self.platform.pods.answer(&name_of("news")));
    }

    /// Removes the last objects from Git.
    pub(super) fn remove_objects(&self) {
        self.platform.run("rm mcdns/objects/*/*.yaml");
        self.push();
        self.until_healthy();
        self.platform.pods.until_answer(&name_of("news"), &[HOST]);
    }

    /// Removes the installation, which must keep its data.
    pub(super) fn remove(&self) {
        let host = self.platform.world.host();
        self.tool.remove();
        until_equal("the Deployment is gone", &Some(404), || self.deployment().err().map(|refused| refused.code));
        until_equal("the Pods are gone", &Vec::new(), || self.platform.pods.uids());
        let kept = [
            (kinds::NAMESPACE, SYSTEM.to_owned()),
            (kinds::DEFINITION, "drains.mcdns.io".to_owned()),
            (kinds::DOMAIN, format!("{SYSTEM}/galactic")),
            (kinds::SECRET, format!("{SYSTEM}/ohio-1-mcdns")),
        ];
        for (kind, name) in kept {
            let object = host.read(kind, &name).unwrap_or_else(|refused| panic!("{name}: {refused}"));
            assert_eq!(object["metadata"]["deletionTimestamp"], Value::Null, "{name}");
        }
    }

    pub(super) fn assert_pinned(&self) {
        let policy = self.platform.world.host().read(kinds::TRAFFIC_POLICY, "shop/web").expect("the policy");
        assert_eq!(policy["spec"]["failover"]["pin"]["cluster"], "host");
        self.platform.pods.until_answer(&name_of("web"), &[HOST]);
    }

    fn assert_answers(&self, primary: &str) {
        self.platform.pods.until_answer(&name_of("web"), &[primary]);
        self.platform.pods.until_answer(&name_of("cart"), &[HOST]);
        self.platform.pods.until_answer(&name_of("news"), &[HOST, OHIO]);
        let drain = self.platform.world.host().read(kinds::DRAIN, &format!("{SYSTEM}/cart")).expect("the Drain");
        assert_eq!(drain["spec"]["records"], json!(["shop/cart"]));
    }

    pub(super) fn deployment(&self) -> Result<Value, Refused> {
        self.platform.world.host().read(DEPLOYMENT, &format!("{SYSTEM}/mcdns"))
    }

    pub(super) fn change_values(&mut self, changes: &Value) {
        merge(&mut self.values, changes);
        self.platform.write("mcdns/values.yaml", &self.values);
        self.push();
    }

    pub(super) fn push(&self) {
        self.platform.commit();
        self.tool.refresh();
    }

    #[track_caller]
    pub(super) fn until_healthy(&self) {
        let commit = self.platform.head();
        wait_for(&format!("{} reports everything as healthy", T::NAME), || {
            let problems = self.tool.problems(&commit);
            if problems.is_empty() { Ok(()) } else { Err(problems.join("\n")) }
        });
    }

    #[track_caller]
    pub(super) fn until_problem(&self, words: &str) {
        let commit = self.platform.head();
        wait_for(&format!("{} reports {words:?}", T::NAME), || {
            let problems = self.tool.problems(&commit).join("\n");
            if problems.contains(words) { Ok(()) } else { Err(problems) }
        });
    }
}
