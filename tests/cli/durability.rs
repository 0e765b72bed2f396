//! Acknowledged writes, damaged state and hostile HTTP clients.

use std::{
    fs,
    net::TcpStream,
    path::PathBuf,
    process::{Command, Stdio},
};

use serde_json::json;

use crate::program::{FINDINGS, PATIENCE, Program, Scratch, mcdns, request, text};

const CORDON: &str = "POST /api/v1/clusters/berlin/cordon?scope=replica";

/// A server with a webhook, a state directory and one cluster.
struct Fixture {
    scratch: Scratch,
    state: PathBuf,
}

impl Fixture {
    fn new() -> Self {
        let scratch = Scratch::new();
        let (directory, state) = (scratch.copy_of("deploy/demo/bare-metal"), scratch.path("state"));
        let settings = json!({
            "version": 1,
            "stateDir": state,
            "sources": {"directory": directory},
            "serve": {"advertise": ["192.0.2.53"]},
            "webhook": {"listen": "127.0.0.1:0", "zones": ["example.org"]},
        });
        fs::write(scratch.path("settings.yaml"), settings.to_string()).expect("written");
        Self { scratch, state }
    }

    fn start(&self) -> Program {
        self.start_after(":")
    }

    /// Starts the server from a shell that has run `prelude`.
    fn start_after(&self, prelude: &str) -> Program {
        let program = mcdns(&["run", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--settings"]);
        let mut shell = Command::new("/bin/sh");
        shell.env_clear().stdin(Stdio::null()).arg("-c").arg(format!("{prelude}; exec \"$0\" \"$@\""));
        shell.arg(program.get_program()).args(program.get_args()).arg(text(&self.scratch.path("settings.yaml")));
        Program::spawn(&mut shell)
    }
}

fn creation(label: &str) -> String {
    json!({"create": [{"dnsName": format!("{label}.example.org"), "recordType": "A", "targets": ["192.0.2.1"]}]})
        .to_string()
}

fn create(program: &Program, label: &str) -> (u16, String) {
    request(program.webhook(), "POST /records", "", &creation(label))
}

fn is_served(program: &Program, label: &str) -> bool {
    program.data(&format!("{label}.example.org A")) == ["192.0.2.1"]
}

#[test]
fn acknowledged_writes_survive_a_kill() {
    let fixture = Fixture::new();
    for label in ["a", "b", "c"] {
        let program = fixture.start();
        assert_eq!(create(&program, label).0, 204);
        program.kill();
    }
    let program = fixture.start();
    assert_eq!(["a", "b", "c"].map(|label| is_served(&program, label)), [true; 3]);
    assert!(program.page("/metrics").1.contains("mcdns_state_problems 0\n"), "a kill is not damage");
}

#[test]
fn an_acknowledged_cordon_survives_a_kill() {
    let fixture = Fixture::new();
    let program = fixture.start();
    assert_eq!(request(program.admin, CORDON, "", "").0, 200);
    program.kill();
    assert!(fixture.start().page(FINDINGS).1.contains("cluster-cordoned"));
}

#[cfg(target_os = "linux")]
#[test]
fn a_write_to_a_full_disk_is_refused_and_leaves_no_trace() {
    use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

    let fixture = Fixture::new();
    let program = fixture.start_after("trap '' XFSZ");
    let limit_files = |current| {
        let pid = Pid::from_raw(program.id().cast_signed());
        prlimit(pid, Resource::Fsize, Rlimit { current, ..getrlimit(Resource::Fsize) }).expect("a limit");
    };
    assert_eq!(create(&program, "before").0, 204);
    limit_files(Some(fs::metadata(fixture.state.join("observations.journal")).expect("a journal").len() + 20));
    for label in ["retried", "retried", "abandoned"] {
        let (status, why) = create(&program, label);
        assert!(status == 500 && why.contains("state directory"), "{status} {why}");
        assert!(!is_served(&program, label));
        assert!(!request(program.webhook(), "GET /records", "", "").1.contains(label));
    }
    assert_eq!(request(program.admin, CORDON, "", "").0, 507);
    assert!(program.page("/readyz").1.contains("observations.journal"));
    limit_files(getrlimit(Resource::Fsize).current);
    assert_eq!(create(&program, "retried").0, 204);
    program.kill();
    let program = fixture.start();
    assert_eq!(["before", "retried", "abandoned"].map(|label| is_served(&program, label)), [true, true, false]);
}

#[test]
fn damage_keeps_names_and_serial_and_shows_in_monitoring() {
    let fixture = Fixture::new();
    fixture.start().kill();
    let program = fixture.start();
    assert_eq!(create(&program, "a").0, 204);
    let serial = program.serial("example.org");
    program.stop().expect_code(0);
    let journal = fixture.state.join("observations.journal");
    let mut octets = fs::read(&journal).expect("a journal");
    octets[20] ^= 1;
    fs::write(&journal, octets).expect("written");
    fs::write(fixture.state.join("serials"), "").expect("written");

    let program = fixture.start();
    assert!(is_served(&program, "a"));
    assert!(program.serial("example.org") >= serial);
    let findings = program.findings();
    let unreadable = findings.iter().filter(|finding| finding["code"] == "unreadable");
    let files: Vec<_> = unreadable.filter_map(|finding| finding["place"]["file"].as_str()).collect();
    assert_eq!(files, [text(&journal), text(&fixture.state.join("serials"))]);
    assert!(program.page("/metrics").1.contains("mcdns_state_problems 2\n"));
}

#[test]
fn both_ports_refuse_what_a_web_page_could_send() {
    let fixture = Fixture::new();
    let program = fixture.start();
    for (header, status) in [
        ("Origin: https://page.example\r\n", 403),
        ("Host: page.example\r\n", 403),
        ("Content-Type: text/plain\r\n", 415),
    ] {
        assert_eq!(request(program.webhook(), "POST /records", header, &creation("a")).0, status, "{header}");
        assert_eq!(request(program.admin, CORDON, header, "").0, status, "{header}");
    }
    assert!(!is_served(&program, "a") && !program.page(FINDINGS).1.contains("cluster-cordoned"));
}

#[test]
fn idle_connections_lock_out_neither_dns_nor_probes() {
    let fixture = Fixture::new();
    let program = fixture.start_after("ulimit -n 200");
    let ports = [program.admin, program.webhook()];
    let connect = |address| TcpStream::connect_timeout(address, PATIENCE).expect("a connection");
    let _idle: Vec<TcpStream> = ports.iter().cycle().take(300).map(connect).collect();
    assert_eq!(ports.map(|port| request(port, "GET /healthz", "", "").0), [200; 2]);
    assert_eq!(program.dig("example.org SOA +tcp").status, "NOERROR");
}
