//! The program under test, in its Kubernetes mode.

use std::{
    fs,
    io::{Read, Write},
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

use serde_json::{Value, json};
use support::{
    free_address,
    process::{Process, Signal},
};

use crate::{
    PATIENCE, World, dns, network, objects::merge, programs, server::tail, sum_of_metric, until_equal, wait_for,
};

/// The route that lists the findings without delay.
pub const FINDINGS: &str = "/api/v1/findings?exact=true&limit=1000";

/// `mcdns run`, on ports that stay its own when it starts again.
pub struct Mcdns {
    /// Where it answers.
    pub server: SocketAddr,
    /// Health, readiness, metrics.
    pub admin: SocketAddr,
    process: Option<Process>,
    log: PathBuf,
    wanted: Wanted,
}

/// How it is started.
#[derive(Debug, Clone)]
pub struct Wanted {
    program: Option<PathBuf>,
    subcommand: &'static str,
    kubeconfig: Option<PathBuf>,
    folder: PathBuf,
    settings: Value,
    listen: Option<IpAddr>,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
}

impl Wanted {
    /// One replica with the permissions of the chart, which probes so often that a test need not wait.
    #[track_caller]
    pub fn new(world: &World) -> Self {
        let token = world.host().token(&world.chart().account(), 3600);
        let settings = json!({"version": 1, "sources": {"kubernetes": {"health":
            {"period": "1s", "timeout": "3s", "failureThreshold": 2, "successThreshold": 1, "grace": "60s"}}}});
        Self { settings, ..Self::without_kubernetes(world.folder("mcdns")) }
            .kubeconfig(&world.kubeconfig("host", &token))
    }

    /// One replica without a kubeconfig, with its settings, state and log in this folder.
    #[track_caller]
    pub fn without_kubernetes(folder: PathBuf) -> Self {
        fs::create_dir_all(&folder).expect("a folder");
        let settings = json!({"version": 1});
        let (arguments, environment) = Default::default();
        Self {
            program: None,
            listen: None,
            subcommand: "run",
            kubeconfig: None,
            folder,
            settings,
            arguments,
            environment,
        }
    }

    /// `mcdns serve` for a master file, with its settings, state and log in this folder.
    #[track_caller]
    pub fn master_file(folder: PathBuf, file: &Path) -> Self {
        Self { subcommand: "serve", ..Self::without_kubernetes(folder) }.argument(&file.to_string_lossy())
    }

    /// This program in place of the one beside the tests.
    #[must_use]
    pub fn program(mut self, program: &Path) -> Self {
        self.program = Some(program.to_owned());
        self
    }

    /// With these settings besides.
    #[must_use]
    pub fn settings(mut self, more: &Value) -> Self {
        merge(&mut self.settings, more);
        self
    }

    /// A cluster that does not answer is left out after seconds instead of minutes.
    #[must_use]
    pub fn impatient(self) -> Self {
        self.settings(&json!({"sources": {"kubernetes": {"health": {"timeout": "2s", "grace": "3s"}}}}))
    }

    /// With this kubeconfig in place of the one with the chart's permissions. Timers that the test does not set may be
    /// [shortened](crate::has_short_timers).
    #[must_use]
    pub fn kubeconfig(mut self, file: &Path) -> Self {
        self.kubeconfig = Some(file.to_owned());
        if crate::has_short_timers() {
            let timers = json!({"health": {"period": "3s"}, "lease": {"duration": "9s"}});
            let mut settings = json!({"sources": {"kubernetes": timers}});
            merge(&mut settings, &self.settings);
            self.settings = settings;
        }
        self
    }

    /// Listens on the wildcard address like a pod, so that it has no address to advertise.
    #[must_use]
    pub fn on_wildcard(self) -> Self {
        Self { listen: Some(Ipv4Addr::UNSPECIFIED.into()), ..self }
    }

    /// With this argument besides.
    #[must_use]
    pub fn argument(mut self, argument: &str) -> Self {
        self.arguments.push(argument.to_owned());
        self
    }

    /// With this variable in its environment.
    #[must_use]
    pub fn variable(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Writes the file with the settings and gives its path.
    #[track_caller]
    fn write_settings(&self) -> PathBuf {
        let file = self.folder.join("settings.yaml");
        // JSON is YAML.
        fs::write(&file, self.settings.to_string()).expect("a file that can be written");
        file
    }

    /// Starts it without waiting for more than that it serves.
    #[track_caller]
    pub fn start(self) -> Mcdns {
        self.start_at(Ipv4Addr::LOCALHOST)
    }

    /// The same at another loopback address.
    #[track_caller]
    pub fn start_at(self, address: impl Into<IpAddr> + Copy) -> Mcdns {
        let log = self.folder.join("log");
        let [server, admin] = [(); 2].map(|()| SocketAddr::from((address, free_address().port())));
        let mut mcdns = Mcdns { server, admin, process: None, log, wanted: self };
        mcdns.revive();
        mcdns
    }
}

impl Mcdns {
    /// One replica over a world.
    #[track_caller]
    pub fn start(world: &World) -> Self {
        Wanted::new(world).start()
    }

    /// Ends it as a service manager does.
    #[track_caller]
    pub fn stop(&mut self) {
        let status = self.process.as_mut().expect("a program").stop();
        assert!(status.success(), "mcdns ended with {status}\n{}", self.log());
    }

    /// Ends it at once, as a power failure does.
    pub fn kill(&mut self) {
        self.process.as_mut().expect("a program").kill();
    }

    /// Stops it where it stands, or has it go on.
    pub fn signal(&mut self, signal: Signal) {
        self.process.as_mut().expect("a program").signal(signal);
    }

    /// Starts another replica with the same settings, at the same address.
    #[must_use]
    #[track_caller]
    pub fn replicate(&self) -> Self {
        let folder = self.wanted.folder.join("replica");
        fs::create_dir(&folder).expect("a new folder");
        Wanted { folder, ..self.wanted.clone() }.start_at(self.server.ip())
    }

    /// Changes these settings for its next start.
    pub fn configure(&mut self, more: &Value) {
        merge(&mut self.wanted.settings, more);
    }

    /// Changes these settings and has it reload them.
    #[track_caller]
    pub fn reload(&mut self, more: &Value) {
        self.configure(more);
        self.wanted.write_settings();
        self.signal(Signal::HUP);
    }

    /// Number of the process.
    #[track_caller]
    pub fn id(&self) -> u32 {
        self.process.as_ref().expect("a program").id()
    }

    /// Starts it, again on the same ports and over the same state.
    #[track_caller]
    pub fn revive(&mut self) {
        let wanted = &self.wanted;
        let settings = wanted.write_settings();
        let mut command = Command::new(wanted.program.clone().unwrap_or_else(programs::mcdns));
        command.env_clear().envs(support::NO_OUTSIDE_TRAFFIC);
        command.envs(wanted.environment.iter().map(|(name, value)| (name, value)));
        command.args([wanted.subcommand, "--settings"]).arg(&settings);
        let listens = wanted.settings["site"]["role"] != "agent";
        if listens {
            let listen = SocketAddr::new(wanted.listen.unwrap_or(self.server.ip()), self.server.port());
            command.args(["--listen", &listen.to_string(), "--admin", &self.admin.to_string()]);
        }
        if let Some(kubeconfig) = &wanted.kubeconfig {
            command.arg("--kubeconfig").arg(kubeconfig);
        }
        command.arg("--state-dir").arg(wanted.folder.join("state")).args(&wanted.arguments);
        let log = fs::File::options().create(true).append(true).open(&self.log).expect("a file that can be written");
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log);
        self.process = Some(network::at(self.server.ip(), || Process::spawn_group(&mut command)).capture());
        if listens {
            self.until_page("/healthz", |code, _| code == 200);
        }
    }

    /// Starts another program in its place, over the same state and with the same settings.
    #[track_caller]
    pub fn replace(&mut self, program: &Path) {
        self.wanted.program = Some(program.to_owned());
        self.revive();
    }

    /// Waits until it can answer.
    #[track_caller]
    pub fn until_ready(&mut self) {
        self.until_page("/readyz", |code, _| code == 200);
    }

    /// Waits until a page of the admin port is as wanted, and gives it.
    #[track_caller]
    pub fn until_page(&mut self, path: &str, is: impl Fn(u16, &str) -> bool) -> String {
        wait_for(&format!("{path} of mcdns is as wanted"), || {
            if let Some(process) = &mut self.process
                && let Some(status) = process.ended()
            {
                panic!("mcdns ended with {status}\n{}{}", process.stdout(), tail(&self.log));
            }
            let (code, body) = self.page(path)?;
            if is(code, &body) { Ok(body) } else { Err(format!("{code}: {body}")) }
        })
    }

    /// Status and body of a page of the admin port.
    pub fn page(&self, path: &str) -> Result<(u16, String), String> {
        exchange(self.admin, &format!("GET {path} HTTP/1.1\r\nHost: mcdns\r\n"))
    }

    /// Sum of a metric over all label sets that have `labels` in them; none where there is none.
    #[track_caller]
    pub fn metric(&self, name: &str, labels: &str) -> Option<f64> {
        let (_, text) = self.page("/metrics").unwrap_or_else(|error| panic!("{error}"));
        sum_of_metric(&text, name, labels)
    }

    /// What a question gets.
    pub fn ask(&self, question: &str) -> Result<dns::Answer, String> {
        dns::ask(self.server, question)
    }

    /// Asks until the data is as given.
    #[track_caller]
    pub fn until_data(&self, question: &str, data: &[&str]) {
        dns::until_data(self.server, question, data);
    }

    /// Waits until everything that it has observed is in its state directory.
    #[track_caller]
    pub fn until_persisted(&mut self) {
        self.until_page("/metrics", |_, metrics| metrics.lines().any(|line| line == "mcdns_state_waiting 0"));
    }

    /// Asks until the code of the answer is this, without data.
    #[track_caller]
    pub fn until_code(&self, question: &str, code: &str) {
        until_equal(&format!("{question} is answered at {}", self.server), &Ok((code.to_owned(), Vec::new())), || {
            self.ask(question).map(|answer| (answer.code, answer.data))
        });
    }

    /// Waits until the log has this in it.
    #[track_caller]
    pub fn until_log_has(&self, part: &str) {
        wait_for(&format!("the log has {part:?}"), || {
            let text = fs::read_to_string(&self.log).unwrap_or_default();
            if text.contains(part) { Ok(()) } else { Err(self.log()) }
        });
    }

    /// The last lines of the log.
    pub fn log(&self) -> String {
        tail(&self.log)
    }

    /// Its folder of settings, state and log.
    pub fn folder(&self) -> &Path {
        &self.wanted.folder
    }
}

impl Drop for Mcdns {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("--- the log of mcdns at {}\n{}", self.server, self.log());
        }
    }
}

/// Sends a request to an admin port, with a bearer token if one is given. Returns the status and the body.
pub fn request(admin: SocketAddr, method: &str, path: &str, token: Option<&str>) -> Result<(u16, String), String> {
    let authorization = token.map_or_default(|token| format!("Authorization: Bearer {token}\r\n"));
    exchange(admin, &format!("{method} {path} HTTP/1.1\r\nHost: {admin}\r\n{authorization}"))
}

fn exchange(admin: SocketAddr, head: &str) -> Result<(u16, String), String> {
    let page = || -> std::io::Result<String> {
        let mut stream = TcpStream::connect(admin)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        write!(stream, "{head}Connection: close\r\n\r\n")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    };
    let answer = page().map_err(|error| format!("the admin port: {error}"))?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or("no head")?;
    let code = head.split(' ').nth(1).and_then(|code| code.parse().ok()).ok_or("no status")?;
    Ok((code, body.to_owned()))
}

/// A command of the program, run to its end: whether it succeeded, and what it wrote to both streams.
#[track_caller]
pub fn command<S: AsRef<std::ffi::OsStr>>(arguments: &[S]) -> (bool, String, String) {
    let (code, stdout, stderr) = command_with_code(arguments);
    (code == Some(0), stdout, stderr)
}

/// Like [`command`], with the exit code.
#[track_caller]
pub fn command_with_code<S: AsRef<std::ffi::OsStr>>(arguments: &[S]) -> (Option<i32>, String, String) {
    let mut command = Command::new(programs::mcdns());
    let finished = support::process::run(
        command.args(arguments).env_clear().envs(support::NO_OUTSIDE_TRAFFIC).stdin(Stdio::null()),
    );
    (finished.code, finished.stdout, finished.stderr)
}
