//! `mcdns try` on clusters in which nothing is installed.

use std::{
    collections::BTreeSet,
    fs,
    net::SocketAddr,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use e2e::{
    Api,
    api::kinds,
    authority::Authority,
    backend::Backend,
    dns,
    mcdns::{command, command_with_code},
    programs,
    server::ApiServer,
    until_equal, wait_for,
};
use serde_json::{Value, json};
use support::{etcd::Etcd, free_address, process::Process, watchdog::Scratch};

const OHIO: &str = "arn:aws:eks:us-east-2:111122223333:cluster/Ohio-1";
const USER: &str = "system:serviceaccount:shop:newcomer";
const WEB: &str = "web.shop.galactic.svc.example.com";

/// Two clusters with audit logs, and a kubeconfig. Its user administers Ohio through an exec plug-in, and may read only
/// three kinds of the namespace `shop` in Tokyo. Nothing listens at the context `gone`.
struct Clusters {
    servers: [ApiServer; 2],
    kubeconfig: PathBuf,
    scratch: Scratch,
    _etcd: Etcd,
}

impl Clusters {
    fn start() -> Self {
        let scratch = Scratch::new("try");
        let etcd = Etcd::spawn();
        let authority = Authority::new("clusters of a newcomer");
        let policy = json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy",
            "rules": [{"level": "Metadata", "users": [USER]}]});
        fs::write(scratch.file("audit.json"), policy.to_string()).expect("a file");
        let mut servers = ["ohio", "tokyo"].map(|name| {
            let flags = vec![
                format!("--audit-policy-file={}", scratch.file("audit.json").display()),
                format!("--audit-log-path={}", scratch.file(&format!("{name}.log")).display()),
            ];
            ApiServer::start_with(name, etcd.port(), &authority, &authority.server(), flags)
        });
        servers.iter_mut().for_each(ApiServer::until_ready);
        let [ohio, tokyo] = &servers;
        let tokens = servers.each_ref().map(|server| create_user(&server.api));
        grant_everything(&ohio.api);
        grant_reading_shop(&tokyo.api);

        let gone = format!("https://{}", free_address());
        let contexts = [(OHIO, &*ohio.url(), ""), ("tokyo-1", &tokyo.url(), &tokens[1]), ("gone", &gone, "unused")];
        let mut config: Value = serde_json::from_str(&authority.kubeconfig(&contexts)).expect("JSON");
        config["users"][0]["user"] = exec_plugin(&scratch.file("login"), &tokens[0]);
        let kubeconfig = scratch.file("kubeconfig");
        fs::write(&kubeconfig, config.to_string()).expect("a file");
        Self { servers, kubeconfig, scratch, _etcd: etcd }
    }

    fn arguments(&self, more: &[&str]) -> Vec<String> {
        let first = ["try", "--kubeconfig", &self.kubeconfig.to_string_lossy()].map(str::to_owned);
        first.into_iter().chain(more.iter().map(|&one| one.to_owned())).collect()
    }

    /// Returns the verbs of all requests that the user has sent to a cluster.
    fn verbs(&self, cluster: &str) -> BTreeSet<String> {
        let log = fs::read_to_string(self.scratch.file(&format!("{cluster}.log"))).expect("an audit log");
        let events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.filter_map(|event| Some(event["verb"].as_str()?.to_owned())).collect()
    }
}

fn create_user(api: &Api) -> String {
    api.namespace("shop");
    let account =
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "newcomer", "namespace": "shop"}});
    api.apply(kinds::SERVICE_ACCOUNT, &account);
    api.token("shop/newcomer", 3600)
}

fn binding(kind: &str, role: &str) -> Value {
    json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": kind, "metadata": {"name": "newcomer"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
        "subjects": [{"kind": "User", "name": USER}]})
}

fn grant_everything(api: &Api) {
    api.apply(kinds::CLUSTER_ROLE_BINDING, &binding("ClusterRoleBinding", "cluster-admin"));
}

fn grant_reading_shop(api: &Api) {
    let rule = json!({"apiGroups": ["*"], "resources": ["services", "endpointslices", "ingresses"],
        "verbs": ["get", "list", "watch"]});
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": "reader"}, "rules": [rule]});
    api.apply(kinds::CLUSTER_ROLE, &role);
    let path = "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings";
    api.request(&http::Method::POST, path, Some(&binding("RoleBinding", "reader")));
}

/// Writes a program that prints this token and counts its runs, and returns the kubeconfig's user that runs it.
fn exec_plugin(program: &Path, token: &str) -> Value {
    let version = "client.authentication.k8s.io/v1";
    let credential = json!({"apiVersion": version, "kind": "ExecCredential", "status": {"token": token}});
    fs::write(program, format!("#!/bin/sh\necho >> \"$0.runs\"\necho '{credential}'\n")).expect("a file");
    fs::set_permissions(program, fs::Permissions::from_mode(0o755)).expect("an executable file");
    json!({"exec": {"apiVersion": version, "command": program, "interactiveMode": "Never"}})
}

/// Creates a Service without any label, and an Ingress in front of it.
fn deploy(api: &Api, address: SocketAddr) {
    let address = address.ip().to_string();
    api.serve("shop/web", &[&address]);
    api.ingress("shop/web", "www.example.com", &[&address]);
    for kind in [kinds::SERVICE, kinds::INGRESS] {
        api.patch(kind, "shop/web", "", &json!({"metadata": {"labels": null}}));
    }
}

fn write_policy(file: &Path, more: &Value) {
    let mut spec = json!({"targetRefs": [{"kind": "Service", "name": "web"}],
        "failover": {"tiers": [{"clusters": ["ohio-1"]}, {"clusters": ["tokyo-1"]}]}});
    e2e::objects::merge(&mut spec, more);
    let policy = json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": spec});
    fs::write(file, policy.to_string()).expect("a file");
}

/// Renders the chart with the command in `summary`, and returns its `sources.discovery`.
fn installed_discovery(summary: &str) -> Value {
    let summary = summary.replace("\\\n", "");
    let arguments = summary.lines().find_map(|line| line.strip_prefix("  helm install ")).expect("a Helm command");
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("\"$0\" template {arguments} --show-only templates/configmap.yaml")]);
    let rendered = programs::output(shell.arg(programs::helm()).current_dir(programs::repository()));
    let config = e2e::manifests::parse(&rendered).remove(0);
    let text = config["data"]["settings.yaml"].as_str().expect("a settings file");
    serde_saphyr::from_str::<Value>(text).expect("valid YAML")["sources"]["discovery"].take()
}

#[test]
fn a_newcomer_sees_names_and_a_failover_and_nothing_is_written() {
    let clusters = Clusters::start();
    let [ohio, tokyo] = &clusters.servers;
    let port = free_address().port();
    let [mut primary, standby] = [11, 31].map(|host| Backend::start(([127, 0, 0, host], port).into()));
    deploy(&ohio.api, primary.address);
    deploy(&tokyo.api, standby.address);
    ohio.api.node("node-1", "us-east-2", "us-east-2a");
    ohio.api.ingress("shop/old", "shop.example.org", &["192.0.2.1"]);

    // Without --namespace, Tokyo cannot be read.
    let (succeeded, zones, notes) = command(&clusters.arguments(&["--context", OHIO, "--context", "tokyo-1"]));
    assert!(succeeded && zones == "ZONE\tHOSTS\nexample.com\t1\nexample.org\t1\n", "{zones}{notes}");
    assert!(notes.contains("tokyo-1 cannot be read") && notes.contains("with --namespace"), "{notes}");
    assert_eq!(fs::read_to_string(clusters.scratch.file("login.runs")).expect("a run of the plug-in"), "\n");
    let (code, _, error) = command_with_code(&clusters.arguments(&["--context", "gone"]));
    assert!(code == Some(2) && error.contains("no cluster can be read"), "{error}");

    let policy = clusters.scratch.file("policy.yaml");
    write_policy(&policy, &json!({}));
    let [server, admin] = [(); 2].map(|()| free_address());
    let mut program = Command::new(programs::mcdns());
    program.env_clear().stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    program.args(clusters.arguments(&["--context", OHIO, "--context", "tokyo-1", "--context", "gone"]));
    program.args(["--zone", "example.com", "--namespace", "shop", "--policy"]).arg(&policy);
    program.args(["--listen", &server.to_string(), "--admin", &admin.to_string()]);
    let mut mcdns = Process::spawn_group(&mut program).capture();
    let summary = mcdns.wait_until("the summary", |process| {
        if process.stdout().contains("Ctrl-C") { Ok(process.stdout()) } else { Err(process.stderr()) }
    });
    assert!(summary.contains(&format!("serving 2 names in example.com on {server}")), "{summary}");
    assert!(summary.contains("mcdns join tokyo-1 --cluster-context tokyo-1"), "{summary}");
    for note in
        ["read ohio-1 (context arn:", "not installed: HTTPRoutes", "nodes", "you may not list", "gone cannot be read"]
    {
        assert!(mcdns.stderr().contains(note), "{note}: {}", mcdns.stderr());
    }
    dns::until_data(server, WEB, &["127.0.0.11"]);
    dns::until_data(server, "web.shop.galactic.svc.us-east-2.example.com", &["127.0.0.11"]);
    dns::until_data(server, "www.example.com", &["127.0.0.11", "127.0.0.31"]);

    // The name may exist in the unreachable cluster.
    assert_eq!(dns::ask(server, "other.example.com").expect("an answer").code, "SERVFAIL");
    assert!(summary.contains("not served, such as in example.org"), "{summary}");

    // The installation keeps the default TTL, and publishes only labelled objects.
    let discovery = installed_discovery(&summary);
    assert_eq!(discovery.get("ttl"), None);
    assert_eq!(discovery["selector"], json!({"matchLabels": {"mcdns.io/publish": "true"}}));

    // Each printed command works.
    let printed = summary.lines().filter(|line| line.contains(" --admin ")).collect::<Vec<_>>();
    assert_eq!(printed.len(), 3, "{summary}");
    for line in printed {
        let (code, output, error) = command_with_code(&line.split_whitespace().skip(1).collect::<Vec<_>>());
        assert!(code != Some(2) && output.contains("ohio-1"), "{line}: {output}{error}");
    }

    // Only a health check contacts a load balancer.
    assert_eq!(primary.answers().len() + standby.answers().len(), 0);
    let check = json!({"protocol": "HTTP", "port": port, "interval": "1s", "timeout": "1s"});
    write_policy(&policy, &json!({"healthCheck": check}));
    wait_for("a probe", || primary.answers().first().copied().ok_or("none"));
    primary.stop();
    dns::until_data(server, WEB, &["127.0.0.31"]);
    ohio.api.slice("shop/web", &["192.0.2.80"], false);
    dns::until_data(server, "www.example.com", &["127.0.0.31"]);

    // A broken file is reported under its own name, and its policy stays.
    fs::write(&policy, "spec: [").expect("a file");
    until_equal("the finding", &true, || mcdns.stderr().contains(&format!("{}:", policy.display())));
    dns::until_data(server, WEB, &["127.0.0.31"]);

    assert!(mcdns.stop().success());
    let reading = ["get", "list", "watch"].map(str::to_owned).into();
    for cluster in ["ohio", "tokyo"] {
        let verbs = clusters.verbs(cluster);
        assert!(verbs.contains("watch") && verbs.is_subset(&reading), "{cluster}: {verbs:?}");
    }
}
