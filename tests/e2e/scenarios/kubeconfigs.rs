//! Gives the same kubeconfigs to kubectl and to mcdns. The cases are in `tests/kubeconfigs/cases.yaml`.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    path::PathBuf,
    process::{Command, Stdio},
    thread,
};

use data_encoding::BASE64_MIME;
use e2e::{
    api::kinds,
    authority::Authority,
    manifests::Manifests,
    objects::merge,
    programs,
    server::{ADMINISTRATOR, ApiServer},
};
use serde_json::{Value, json};
use support::{
    etcd::Etcd,
    free_address,
    process::{Finished, Process, run, tool},
    watchdog::Scratch,
};

/// All parts share one API server, which needs a client CA.
#[test]
fn mcdns_connects_where_kubectl_does() {
    let fixture = Fixture::start();
    let plain = free_address();
    fixture.configure(&json!({}));
    let mut proxy =
        Process::start(fixture.command(programs::kubectl()).args(["proxy", "-p", &plain.port().to_string()]));
    proxy.wait_until("kubectl proxy listens", |_| TcpStream::connect(plain));
    let failures: Vec<String> = fixture
        .cases(plain)
        .iter()
        .filter_map(|case| compare(&fixture, case).err().map(|why| format!("{}: {why}", case["name"])))
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    only_kubectl_renews_an_oidc_token(&fixture);
    each_command_runs_the_plugin_once(&fixture);
}

fn compare(fixture: &Fixture, case: &Value) -> Result<(), String> {
    let error = case["error"].as_str();
    let is_tolerated = case["tolerated"] == true;
    fixture.configure(case);
    let kubectl = fixture.kubectl("get namespace default");
    let kubectl_runs = fixture.take_runs();
    if (kubectl.code == Some(0)) != (error.is_none() && !is_tolerated) {
        return Err(format!("kubectl: {}", kubectl.summary()));
    }
    let mcdns = fixture.mcdns("clusters");
    let runs = fixture.take_runs();
    let is_expected = error.map_or(mcdns.code == Some(0), |text| mcdns.code == Some(2) && mcdns.stderr.contains(text));
    if !is_expected || mcdns.stderr.matches("https://login.example").count() != runs.len() {
        return Err(format!("mcdns: {}", mcdns.summary()));
    }
    let responses = case["plugin"].as_array().map_or(0, Vec::len);
    let is_counted_right = case.get("runs").map_or(responses == runs.len(), |count| *count == runs.len());
    if !is_counted_right || !is_tolerated && runs.first() != kubectl_runs.first() {
        return Err(format!("the plug-in got {} from mcdns, and {} from kubectl", json!(runs), json!(kubectl_runs)));
    }
    Ok(())
}

fn only_kubectl_renews_an_oidc_token(fixture: &Fixture) {
    // The ID token's claims are {"exp":1}.
    let config = json!({"client-id": "test", "client-secret": "test", "refresh-token": "test",
        "id-token": "e30.eyJleHAiOjF9.e30", "idp-issuer-url": start_issuer()});
    fixture.configure(&json!({"user": {"auth-provider": {"name": "oidc", "config": config}}}));
    for command in ["clusters", "status", "records", "sites", "cordon test", "join test", "try"] {
        let error = fixture.mcdns(command).expect_code(2).stderr;
        assert!(error.contains("run `kubectl version`"), "{command}: {error}");
    }
    fixture.kubectl("version").expect_code(0);
    fixture.mcdns("clusters").expect_code(0);
}

fn each_command_runs_the_plugin_once(fixture: &Fixture) {
    fixture.configure(&json!({"plugin": [{"token": ADMINISTRATOR}]}));
    for command in
        ["join test", "status", "records", "sites", "settings --context test", "uncordon test", "unjoin test"]
    {
        let finished = fixture.mcdns(command);
        assert_eq!(fixture.take_runs().len(), 1, "{command}: {}", finished.summary());
    }
}

/// Starts an OIDC issuer that issues the administrator's token, and returns its URL.
fn start_issuer() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let body = json!({"token_endpoint": url, "access_token": "unused", "id_token": ADMINISTRATOR});
    let answer = move |mut stream: TcpStream| {
        BufReader::new(&stream).read_line(&mut String::new())?;
        write!(stream, "HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n{body}")?;
        stream.shutdown(Shutdown::Write)?;
        io::copy(&mut stream, &mut io::sink())
    };
    thread::spawn(move || listener.incoming().flatten().map(answer).count());
    url
}

/// An API server, and the home directory of its user.
struct Fixture {
    server: ApiServer,
    home: Scratch,
    _etcd: Etcd,
}

impl Fixture {
    fn start() -> Self {
        let home = Scratch::new("kubeconfigs");
        let etcd = Etcd::spawn();
        let authority = Authority::new("cluster");
        write_credentials(&home, &authority);
        write(&home, "settings", &json!({"version": 1, "admin": {"listen": free_address()}}).to_string());
        let flags = vec![format!("--client-ca-file={}", home.file("clients.pem").display())];
        let mut server = ApiServer::start_with("kubeconfigs", etcd.port(), &authority, &authority.server(), flags);
        server.until_ready();
        Manifests::of_chart().install(&server.api);
        let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
            "metadata": {"name": "user"}, "subjects": [{"kind": "User", "name": "user"}],
            "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}});
        server.api.apply(kinds::CLUSTER_ROLE_BINDING, &binding);
        Self { server, home, _etcd: etcd }
    }

    fn cases(&self, plain: SocketAddr) -> Vec<Value> {
        let table = fs::read_to_string(programs::repository().join("tests/kubeconfigs/cases.yaml"));
        let mut table = table
            .expect("the table")
            .replace("${ADDRESS}", &format!("127.0.0.1:{}", self.server.port))
            .replace("${PLAIN}", &plain.to_string())
            .replace("${TOKEN}", ADMINISTRATOR);
        for file in ["ca.pem", "v1.pem", "v1.key", "stranger.pem", "stranger.key"] {
            let text = read(&self.home, file);
            for (form, value) in [("WRAPPED", &BASE64_MIME.encode(text.as_bytes())), ("TEXT", &text)] {
                table = table.replace(&format!("${{{form}:{file}}}"), &value.escape_default().to_string());
            }
        }
        serde_saphyr::from_str(&table).expect("a list of cases")
    }

    /// Writes the kubeconfigs of a case, and the responses of its plug-in.
    fn configure(&self, case: &Value) {
        let mut parts = json!({"cluster": {"server": self.server.url(), "certificate-authority": "ca.pem"}});
        if case["plugin"].is_array() {
            parts["user"] = json!({"exec": {"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
                "command": programs::repository().join("tests/kubeconfigs/plugin.sh")}});
        } else if case["user"].is_null() {
            parts["user"] = json!({"token": ADMINISTRATOR});
        }
        merge(&mut parts, case);
        let kubeconfig = json!({"apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "clusters": [{"name": "test", "cluster": parts["cluster"]}],
            "users": [{"name": "test", "user": parts["user"]}]});
        write(&self.home, "config", &kubeconfig.to_string());
        write(&self.home, "first", case["first"].as_str().unwrap_or_default());
        let version = &parts["user"]["exec"]["apiVersion"];
        let response = |status| json!({"apiVersion": version, "kind": "ExecCredential", "status": status}).to_string();
        let responses: Vec<String> = case["plugin"].as_array().into_iter().flatten().map(response).collect();
        write(&self.home, "responses", &responses.join("\n"));
        write(&self.home, "runs", "");
    }

    /// Returns `KUBERNETES_EXEC_INFO` of each run of the plug-in since the last call.
    fn take_runs(&self) -> Vec<Value> {
        // kubectl spells out an absent extension.
        let runs = read(&self.home, "runs").replace(r#","config":null"#, "");
        write(&self.home, "runs", "");
        runs.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }

    fn command(&self, program: PathBuf) -> Command {
        let files = std::env::join_paths(["first", "config"].map(|name| self.home.file(name))).expect("a list");
        let mut command = Command::new(program);
        command.env_clear().env("HOME", self.home.file("")).env("KUBECONFIG", files).stdin(Stdio::null());
        command
    }

    fn kubectl(&self, arguments: &str) -> Finished {
        // With a cached discovery, kubectl would give up at the first refusal.
        let cache = tempfile::tempdir().expect("a directory");
        run(self.command(programs::kubectl()).args(arguments.split(' ')).arg("--cache-dir").arg(cache.path()))
    }

    fn mcdns(&self, arguments: &str) -> Finished {
        let mut command = self.command(programs::mcdns());
        command.args(arguments.split(' ')).arg("--settings").arg(self.home.file("settings"));
        run(&mut command)
    }
}

fn write_credentials(home: &Scratch, authority: &Authority) {
    write(home, "ca.pem", &authority.pem());
    write(home, "token", &format!("{ADMINISTRATOR}\n"));
    for (name, issuer) in [("user", authority), ("stranger", &Authority::new("other"))] {
        let identity = issuer.issue(name, &[]);
        write(home, &format!("{name}.pem"), &identity.certificate.pem());
        write(home, &format!("{name}.key"), &identity.key.serialize_pem());
    }
    write_version_1_certificate(home);
    write(home, "malformed.pem", "-----BEGIN CERTIFICATE-----\nYWJj\n-----END CERTIFICATE-----\n");
    for (name, parts) in [
        ("bundle.pem", ["malformed.pem", "ca.pem"]),
        ("both.pem", ["user.key", "user.pem"]),
        ("clients.pem", ["ca.pem", "v1.pem"]),
    ] {
        write(home, name, &parts.map(|part| read(home, part)).concat());
    }
}

fn write_version_1_certificate(home: &Scratch) {
    let openssl = |arguments: &str| run(tool("openssl").current_dir(home.file("")).args(arguments.split(' ')));
    let request = "req -config /dev/null -newkey rsa:2048 -nodes -keyout v1.key -subj /CN=user -out v1.pem";
    // Releases without this flag write version 1 if there is no extension.
    if openssl(&format!("{request} -x509v1")).code != Some(0) {
        openssl(&format!("{request} -x509")).expect_code(0);
    }
    assert!(openssl("x509 -in v1.pem -text").stdout.contains("Version: 1 "));
}

fn read(home: &Scratch, name: &str) -> String {
    fs::read_to_string(home.file(name)).expect("a file")
}

fn write(home: &Scratch, name: &str, text: &str) {
    fs::write(home.file(name), text).expect("a file");
}
