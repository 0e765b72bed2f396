//! Nacos, with r-nacos as the server and without Kubernetes. Building r-nacos takes minutes, so these run on request.

use std::{
    fs,
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    process::Command,
    thread,
};

use e2e::{Mcdns, mcdns::Wanted, programs, until_equal, wait_for};
use serde_json::{Value, json};
use support::{free_address, process::Process, watchdog::Scratch};

const WEB: &str = "web.shop.galactic.svc.example.com";
const API: &str = "order-api.shop.galactic.svc.example.com";
const PASSWORD: &str = "pass&word=1";

/// A server that has no instances after a restart.
struct Nacos {
    scratch: Scratch,
    address: SocketAddr,
    process: Option<Process>,
    token: String,
    requires_login: bool,
}

impl Nacos {
    /// Its gRPC port is fixed relative to its HTTP port, so it gets a loopback address of its own.
    fn prepare() -> Self {
        let port = free_address().port();
        let [high, low] = port.to_be_bytes();
        let address = (Ipv4Addr::new(127, 1, high, low), port).into();
        Self { scratch: Scratch::new("nacos"), address, process: None, token: String::new(), requires_login: true }
    }

    fn start(&mut self) {
        let (host, port) = (self.address.ip(), self.address.port());
        let mut command = Command::new(tools::RNACOS.path());
        command.env_clear().current_dir(self.scratch.path()).env("RNACOS_DATA_DIR", self.scratch.file("data"));
        command.envs([
            ("RNACOS_SDK_HOST", host.to_string()),
            ("RNACOS_HTTP_PORT", port.to_string()),
            ("RNACOS_RAFT_NODE_ADDR", format!("{host}:{}", port + 1000)),
        ]);
        command.envs([
            ("RNACOS_ENABLE_OPEN_API_AUTH", if self.requires_login { "true" } else { "false" }),
            ("RNACOS_INIT_ADMIN_USERNAME", "mcdns"),
            ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
            ("RNACOS_API_LOGIN_ONE_MINUTE_LIMIT", "100000"),
            // The instances send no heartbeats.
            ("RNACOS_NAMING_HEALTH_TIMEOUT_SECOND", "3000"),
            ("RNACOS_NAMING_INSTANCE_TIMEOUT_SECOND", "3600"),
        ]);
        let log = fs::File::create(self.scratch.file("log")).expect("a file");
        self.process = Some(Process::spawn_group(command.stdout(log.try_clone().expect("a file")).stderr(log)));
        self.token = wait_for("r-nacos accepts a login", || {
            let response = self.request("POST", "auth/login?username=mcdns&password=pass%26word%3D1");
            // On a busy machine, an actor of r-nacos can die during the start, and the server never recovers.
            if response.as_ref().is_err_and(|error| error.contains("Mailbox has closed")) {
                self.kill();
                fs::remove_dir_all(self.scratch.file("data")).expect("a removable directory");
                self.process = Some(Process::spawn_group(&mut command));
            }
            let body = response?;
            let token = serde_json::from_str::<Value>(&body).unwrap_or_default()["accessToken"].take();
            token.as_str().map(str::to_owned).ok_or(body)
        });
    }

    fn kill(&mut self) {
        self.process.take().expect("a process").kill();
    }

    fn request(&self, method: &str, path: &str) -> Result<String, String> {
        let mut response = String::new();
        let mut stream = TcpStream::connect(self.address).map_err(|error| error.to_string())?;
        write!(
            stream,
            "{method} /nacos/v1/{path} HTTP/1.1\r\nHost: nacos\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
        )
        .and_then(|()| stream.read_to_string(&mut response))
        .map_err(|error| error.to_string())?;
        let body = response.split_once("\r\n\r\n").filter(|(head, _)| head.starts_with("HTTP/1.1 200"));
        body.map(|(_, body)| body.to_owned()).ok_or_else(|| response.clone())
    }

    /// Registers (POST), changes (PUT) or removes (DELETE) an instance.
    #[track_caller]
    fn instance(&self, method: &str, service: &str, ip: &str, more: &str) {
        let path = format!("ns/instance?accessToken={}&serviceName={service}&ip={ip}&port=80&{more}", self.token);
        self.request(method, &path).expect("accepted");
    }

    /// Starts mcdns with the demo's Domain. The first of its servers closes every connection.
    fn mcdns(&self, password: &str) -> Mcdns {
        let broken = TcpListener::bind((self.address.ip(), self.address.port() + 1001)).expect("a free port");
        thread::spawn(move || broken.incoming().for_each(drop));
        self.set_password(password);
        let entry = json!({
            "servers": [format!("{}:{}", self.address.ip(), self.address.port() + 1), self.address.to_string()],
            "targetNamespace": "shop", "username": "mcdns", "passwordFile": self.scratch.file("password"),
        });
        let directory = programs::repository().join("deploy/demo/sources/nacos");
        let sources = json!({"directory": directory, "discovery": {"domain": "galactic"}, "nacos": [entry]});
        let wanted = Wanted::without_kubernetes(self.scratch.file("mcdns"));
        wanted.settings(&json!({"allowLoopbackTargets": true, "sources": sources})).start()
    }

    fn set_password(&self, password: &str) {
        fs::write(self.scratch.file("password"), format!("{password}\n")).expect("written");
    }
}

fn set_grace(mcdns: &mut Mcdns, grace: &str) {
    mcdns.reload(&json!({"sources": {"kubernetes": {"health": {"grace": grace}}}}));
}

#[test]
fn names_follow_the_instances_in_nacos() {
    let mut nacos = Nacos::prepare();
    nacos.start();
    nacos.instance("POST", "web", "127.0.2.1", "");
    nacos.instance("POST", "hidden", "127.0.2.9", "groupName=OTHER");
    // More than one page, with `web` on the last.
    (0..500).for_each(|number| nacos.instance("POST", &format!("s{number}"), "127.0.2.8", ""));
    let mut mcdns = nacos.mcdns(PASSWORD);
    mcdns.until_data(WEB, &["127.0.2.1"]);
    mcdns.until_data("s499.shop.galactic.svc.example.com", &["127.0.2.8"]);
    mcdns.until_code("hidden.shop.galactic.svc.example.com", "NXDOMAIN");

    nacos.instance("POST", "Order_API", "127.0.2.3", "");
    nacos.instance("POST", "web", "127.0.2.2", "");
    nacos.instance("POST", "web", "no-address.invalid", "");
    mcdns.until_data(API, &["127.0.2.3"]);
    mcdns.until_data(WEB, &["127.0.2.1", "127.0.2.2"]);
    mcdns.until_log_has("it is not an IP address");

    nacos.instance("PUT", "web", "127.0.2.2", "weight=2.5");
    mcdns.until_data(WEB, &["127.0.2.2"]);
    mcdns.until_data(WEB, &["127.0.2.1"]);
    nacos.instance("PUT", "web", "127.0.2.2", "enabled=false");
    nacos.instance("POST", "web", "127.0.2.4", "");
    mcdns.until_data(WEB, &["127.0.2.1", "127.0.2.4"]);

    set_grace(&mut mcdns, "10m");
    nacos.instance("PUT", "Order_API", "127.0.2.3", "enabled=false");
    mcdns.until_code(API, "NXDOMAIN");
    mcdns.until_data(WEB, &["127.0.2.1", "127.0.2.4"]);
}

#[test]
fn a_refused_login_an_outage_and_an_empty_server_remove_no_answer() {
    let mut nacos = Nacos::prepare();
    nacos.start();
    nacos.instance("POST", "web", "127.0.2.1", "");
    nacos.instance("POST", "Order_API", "127.0.2.3", "");
    let mut mcdns = nacos.mcdns("wrong-secret");
    set_grace(&mut mcdns, "10m");
    mcdns.until_log_has("the login failed: the server answered 403");
    mcdns.until_ready();
    nacos.set_password(PASSWORD);
    mcdns.until_data(WEB, &["127.0.2.1"]);
    mcdns.until_data(API, &["127.0.2.3"]);
    mcdns.until_persisted();

    nacos.kill();
    for is_restarted in [false, true] {
        if is_restarted {
            mcdns.stop();
            mcdns.revive();
        }
        mcdns.until_page("/readyz", |code, page| code == 200 && page.contains("public/DEFAULT_GROUP cannot be read"));
        assert_eq!(mcdns.ask(WEB).expect("an answer").data, ["127.0.2.1"]);
    }

    nacos.start();
    mcdns.until_log_has("Nacos reports no instance");
    assert_eq!(mcdns.ask(API).expect("an answer").data, ["127.0.2.3"]);
    nacos.instance("POST", "web", "127.0.2.2", "");
    mcdns.until_data(WEB, &["127.0.2.1", "127.0.2.2"]);
    set_grace(&mut mcdns, "1s");
    mcdns.until_data(WEB, &["127.0.2.2"]);
    mcdns.until_code(API, "NXDOMAIN");
    let log = fs::read_to_string(mcdns.folder().join("log")).expect("a log");
    assert!(!log.contains("wrong-secret") && !log.contains(PASSWORD), "{log}");

    // The state directory does not keep the names of a source that is no longer configured.
    mcdns.reload(&json!({"sources": {"nacos": []}}));
    mcdns.stop();
    mcdns.revive();
    until_equal("the name is gone", &Ok(Vec::new()), || mcdns.ask(WEB).map(|answer| answer.data));
}

#[test]
fn a_server_without_authentication_is_read_although_the_login_fails() {
    let mut nacos = Nacos { requires_login: false, ..Nacos::prepare() };
    nacos.start();
    let mut mcdns = nacos.mcdns(PASSWORD);
    mcdns.until_log_has("Nacos lists no service");
    mcdns.stop();
    // Unlike Nacos, r-nacos grants any login while authentication is off.
    fs::remove_file(nacos.scratch.file("password")).expect("removed");
    for service in ["web", "providers:shop.Cart::", "providers:shop.Order::"] {
        nacos.instance("POST", service, "127.0.2.1", "");
    }
    mcdns.revive();
    mcdns.until_data(WEB, &["127.0.2.1"]);
    mcdns.until_log_has("is read, although the login failed");
}
