//! Argo CD's application controller and repository server.

use std::net::TcpStream;

use e2e::{
    api::{Kind, kinds},
    programs, wait_for,
};
use serde_json::{Value, json};
use support::{free_address, process::installed};

use super::{
    Tool,
    platform::Platform,
    pods::{items, text},
};

pub(super) const APPLICATION: Kind =
    Kind { group: "apis/argoproj.io/v1alpha1", plural: "applications", namespaced: true };
const REFRESH: &str = "argocd.argoproj.io/refresh";
const REFRESHING: &str = "is being refreshed";
const OLD_COMMIT: &str = "has an old commit";
const CONFIGURATION: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: argocd-cm, labels: {app.kubernetes.io/part-of: argocd}}
---
apiVersion: v1
kind: Secret
metadata: {name: argocd-secret, labels: {app.kubernetes.io/part-of: argocd}}
stringData: {server.secretkey: only-for-this-test}
---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default}
spec:
  sourceRepos: ["*"]
  destinations: [{server: "*", namespace: "*"}]
  clusterResourceWhitelist: [{group: "*", kind: "*"}]
"#;

pub(super) struct ArgoCd<'a>(&'a Platform);

impl<'a> ArgoCd<'a> {
    pub(super) fn start(platform: &'a Platform) -> Self {
        let program = tools::ARGO_CD.path();
        platform.install_crds(&program.with_file_name("../crds"), "*-crd.yaml");
        platform.world.host().namespace("argocd");
        platform.run(&format!("kubectl apply --namespace argocd --filename - <<'END'{CONFIGURATION}END"));
        let kubeconfig = platform.home.join("argocd.kubeconfig");
        std::fs::copy(&platform.kubeconfig, &kubeconfig).expect("a copy");
        let mut kubectl = platform.controller(&programs::kubectl());
        programs::output(kubectl.env("KUBECONFIG", &kubeconfig).args([
            "config",
            "set-context",
            "--current",
            "--namespace=argocd",
        ]));

        let redis = free_address();
        let mut command = platform.controller(&installed("redis-server"));
        platform
            .spawn("redis", command.args(["--bind", "127.0.0.1", "--save", "", "--port", &redis.port().to_string()]));
        let server = |name: &str| {
            let mut command = platform.controller(&program);
            command.env("KUBECONFIG", &kubeconfig).env("ARGOCD_BINARY_NAME", name);
            command.envs([("ARGOCD_FAKE_IN_CLUSTER", "true"), ("ARGOCD_GPG_ENABLED", "false")]);
            for variable in ["ARGOCD_TLS_DATA_PATH", "ARGOCD_SSH_DATA_PATH", "ARGOCD_PLUGINSOCKFILEPATH"] {
                command.env(variable, platform.world.folder("argocd"));
            }
            command.env("ARGOCD_ASK_PASS_SOCK", "ask.sock");
            command.args(["--redis", &redis.to_string(), "--logformat", "text"]);
            command
        };
        let repositories = free_address();
        let mut command = server("argocd-repo-server");
        platform
            .spawn("repo-server", command.args(["--address", "127.0.0.1", "--port", &repositories.port().to_string()]));
        wait_for("the repository server listens", || TcpStream::connect(repositories));
        let metrics = free_address();
        let mut command = server("argocd-application-controller");
        command.args(["--metrics-port", &metrics.port().to_string()]);
        platform.spawn(
            "controller",
            command.args(["--repo-server", &repositories.to_string(), "--persist-resource-health"]),
        );
        // Until then, it could miss the change of its settings that adds the health checks.
        wait_for("the controller runs", || TcpStream::connect(metrics));
        Self(platform)
    }

    /// Registers a member of the world with Argo CD, and returns its URL.
    pub(super) fn add_cluster(&self, name: &str, number: usize) -> String {
        let world = &self.0.world;
        let url = format!("https://127.0.0.1:{}", world.port(number).expect("a cluster"));
        let config = json!({"bearerToken": e2e::server::ADMINISTRATOR, "tlsClientConfig": {"caData": world.authority().bundle()}});
        let secret = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": name, "namespace": "argocd", "labels": {"argocd.argoproj.io/secret-type": "cluster"}},
            "stringData": {"name": name, "server": url, "config": config.to_string()}});
        world.host().create(kinds::SECRET, &secret);
        url
    }

    fn applications(&self) -> Vec<Value> {
        self.0.world.host().list(APPLICATION).expect("the Applications")
    }
}

impl Tool for ArgoCd<'_> {
    const NAME: &'static str = "Argo CD";
    const REFUSAL: &'static str = "TrafficPolicy web is Degraded: spec.failover.tiers[0].clusters";

    fn install(&self) {
        self.0.run(&self.0.guide.argo_cd);
    }

    fn refresh(&self) {
        for application in self.applications() {
            let name = format!("argocd/{}", text(&application["metadata"]["name"]));
            self.0.world.host().patch(
                APPLICATION,
                &name,
                "",
                &json!({"metadata": {"annotations": {REFRESH: "normal"}}}),
            );
        }
    }

    fn problems(&self, commit: &str) -> Vec<String> {
        let problems: Vec<String> = self.applications().iter().flat_map(|one| problems_of(one, commit)).collect();
        // Argo CD can lose a request that arrives during a refresh. It also keeps the health that it saw just after it
        // created a CRD. Its own next refresh would come three minutes later.
        let is_stale =
            |problem: &String| problem.ends_with(OLD_COMMIT) || problem.starts_with("CustomResourceDefinition");
        let is_refreshing = problems.iter().any(|problem| problem.ends_with(REFRESHING));
        if problems.iter().any(is_stale) && !is_refreshing {
            self.refresh();
        }
        problems
    }

    fn remove(&self) {
        self.0.run("kubectl delete --filename $MCDNS/deploy/gitops/argo-cd.yaml --timeout 3m");
    }
}

fn problems_of(application: &Value, commit: &str) -> Vec<String> {
    let name = text(&application["metadata"]["name"]);
    let status = &application["status"];
    let mut problems = Vec::new();
    if !application["metadata"]["annotations"][REFRESH].is_null() {
        problems.push(format!("{name} {REFRESHING}"));
    }
    if status["sync"]["revision"] != commit {
        problems.push(format!("{name} {OLD_COMMIT}"));
    }
    if status["sync"]["status"] != "Synced" || status["health"]["status"] != "Healthy" {
        problems.push(format!("{name} is {} and {}", status["sync"]["status"], status["health"]["status"]));
    }
    if status["operationState"]["phase"] == "Running" {
        problems.push(format!("{name} is syncing: {}", status["operationState"]["message"]));
    }
    problems.extend(items(&status["conditions"]).map(|condition| text(&condition["message"]).to_owned()));
    for resource in items(&status["resources"]) {
        let subject = format!("{} {}", text(&resource["kind"]), text(&resource["name"]));
        if resource["status"] == "OutOfSync" {
            problems.push(format!("{subject} is OutOfSync"));
        }
        if let Some(health) = resource["health"]["status"].as_str().filter(|health| *health != "Healthy") {
            problems.push(format!("{subject} is {health}: {}", text(&resource["health"]["message"])));
        }
    }
    problems
}
