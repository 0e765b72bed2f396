//! The memory for many hosts on many addresses, compared with the same hosts on one address.

use std::{
    fs,
    path::Path,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::ensure;
use e2e::objects::{domain, load_balancer};
use serde_json::json;
use support::free_address;

use super::work::{ingress, targets};
use crate::{Setup, directory::run_arguments, process::Server, question::Asker, report::Report};

pub(super) const WHAT: &str = "memory for 5 Ingresses of 3,000 hosts on 150 addresses";
const DEADLINE: Duration = Duration::from_mins(2);
/// The time in which the server saves its state and lists its findings.
const REST: Duration = Duration::from_secs(5);

pub(super) fn measure(setup: &Setup, divisor: usize, report: &mut Report) -> anyhow::Result<()> {
    for (index, program) in [&setup.mcdns].into_iter().chain(&setup.beside).enumerate() {
        let one = peak_memory(program, 3000 / divisor, 1)?;
        let many = peak_memory(program, 3000 / divisor, 150)?;
        let measured = format!("{:.2} times: {many:.0} MiB; {one:.0} MiB on one address", many / one);
        if index == 0 {
            report.at_most(WHAT, "at most 1.25 times that on one address", 1.25, many / one, measured);
        } else {
            report.information(format!("{WHAT}, with {}", program.display()), measured);
        }
    }
    Ok(())
}

fn peak_memory(program: &Path, hosts: usize, addresses: usize) -> anyhow::Result<f64> {
    let folder = tempfile::tempdir()?;
    let federation = folder.path().join("federation");
    let (host, member) = (federation.join("host"), federation.join("members/ohio"));
    fs::create_dir_all(&host)?;
    fs::create_dir_all(&member)?;
    let cluster = json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
        "metadata": {"name": "ohio", "namespace": "kube-federation-system"},
        "spec": {"apiEndpoint": "https://127.0.0.1:1", "secretRef": {"name": "ohio"}},
        "status": {"region": "r1", "zones": ["z1"], "conditions": [{"type": "Ready", "status": "True"}]}});
    fs::write(host.join("cluster.json"), cluster.to_string())?;
    fs::write(host.join("domain.json"), domain("galactic", "example.com").to_string())?;
    for number in 0..5 {
        let hosts: Vec<String> = (0..hosts).map(|host| format!("h{host}.i{number}.example.com")).collect();
        let mut ingress = ingress(&format!("i{number}"), &hosts);
        let targets = targets(addresses, number);
        ingress["status"]["loadBalancer"] = load_balancer(&targets.iter().map(String::as_str).collect::<Vec<_>>());
        fs::write(member.join(format!("i{number}.json")), ingress.to_string())?;
    }
    let settings = folder.path().join("settings.yaml");
    fs::write(&settings, "{version: 1, sources: {discovery: {domain: galactic, from: [labels]}}}")?;
    let (address, log) = (free_address(), folder.path().join("log"));
    let mut arguments = run_arguments(&federation, address, &folder.path().join("state"));
    arguments.extend(["--settings".to_owned(), settings.display().to_string()]);
    let mut server = Server::start(program, &arguments, address, None, &log)?;
    let mut asker = Asker::new(address, Duration::from_millis(100))?;
    let start = Instant::now();
    // The server reads its directory before it answers anything.
    while asker.addresses("example.com")?.is_none() {
        server.check(&log)?;
        ensure!(start.elapsed() < DEADLINE, "the server does not answer");
        sleep(Duration::from_millis(50));
    }
    sleep(REST);
    server.peak_memory()
}
