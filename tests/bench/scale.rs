//! Whether cost grows in proportion to the input: each dimension is measured at one size and at ten times that size.

mod requests;
mod routes;
mod traffic;

use std::{
    fs,
    io::{Read as _, Write as _},
    iter,
    net::{Ipv4Addr, SocketAddr, TcpStream},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use e2e::nsupdate;
use serde_json::{Value, json};
use support::free_address;

use crate::{Setup, process::Server, report::Report, statistics::median};

/// The maximum factor by which the cost may grow for ten times the input.
const TARGET: f64 = 15.0;
const DEADLINE: Duration = Duration::from_mins(2);
const SYSTEM: &str = "kube-federation-system";
const STATIC_APEX: &str = "example.org";
/// Static records, relative to the federation directory.
const MASTER_FILE: &str = "../example.org.zone";
const ZONE_HEAD: &str = "$TTL 60\n@ SOA ns admin 1 1h 1h 1w 60\n@ NS ns.test.\n";

/// Paths and contents of the files that a dimension adds to a small federation.
type Files = Vec<(String, String)>;
/// A name, the smaller size, and the files for a size.
type Dimension = (&'static str, u32, fn(u32) -> Files);

const DIMENSIONS: &[Dimension] = &[
    ("DNSEndpoints", 2000, |n| host((0..n).map(|i| endpoint(i, [entry(&name(i), i)])))),
    ("DNSEndpoints that share one name", 400, |n| host((0..n).map(|i| endpoint(i, [entry(&name(0), i)])))),
    ("weighted sets at one name", 400, |n| host((0..n).map(|i| endpoint(i, [weighted(i)])))),
    ("entries of one DNSEndpoint", 2000, |n| host([endpoint(0, (0..n).map(|i| entry(&name(i), i)))])),
    ("names outside all zones", 2000, |n| host([endpoint(0, (0..n).map(|i| entry(&format!("n{i}.test"), i)))])),
    ("Domains", 500, |n| host((0..n).map(|i| domain(i, &format!("d{i}.test"))))),
    ("Domains below one zone", 500, |n| host((0..n).map(|i| domain(i, &name(i))))),
    ("Domains with a record each", 500, |n| {
        let hosts = (0..n).flat_map(|i| ingress(i, &[format!("www.d{i}.test")]));
        hosts.chain(host((0..n).map(|i| domain(i, &format!("d{i}.test"))))).collect()
    }),
    ("records, each in its own file", 500, |n| (0..n).flat_map(|i| ingress(i, &[name(i)])).collect()),
    ("records that claim one name", 500, |n| (0..n).flat_map(|i| ingress(i, &[name(0)])).collect()),
    ("hosts of one record", 2000, |n| ingress(0, &(0..n).map(name).collect::<Vec<_>>())),
    ("clusters", 200, |n| (1..=n).flat_map(cluster).collect()),
    ("records of a master file", 20_000, |n| {
        let records = (0..n).map(|i| format!("n{i} A {}\n", address(i)));
        vec![(MASTER_FILE.to_owned(), iter::once(ZONE_HEAD.to_owned()).chain(records).collect())]
    }),
    ("lines of the hosts file", 10_000, |n| {
        vec![("hosts".to_owned(), (0..n).flat_map(|i| [address(i), format!(" {}\n", name(i))]).collect())]
    }),
];

/// CPU seconds and peak MiB of one start.
#[derive(Clone, Copy)]
struct Cost {
    seconds: f64,
    memory: f64,
}

/// Reports for each dimension how the cost above that of the small federation grows.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let dimensions = || DIMENSIONS.iter().chain(traffic::DIMENSIONS).chain(routes::DIMENSIONS);
    let names: Vec<_> = dimensions().map(|one| one.0).chain(requests::REQUESTS.iter().map(|one| one.0)).collect();
    let matches = |name: &str, shape: &str| name.to_lowercase().contains(&shape.to_lowercase());
    for shape in &setup.shapes {
        ensure!(names.iter().any(|name| matches(name, shape)), "no shape matches {shape:?}: {}", names.join("; "));
    }
    let is_wanted = |name: &str| setup.shapes.is_empty() || setup.shapes.iter().any(|shape| matches(name, shape));
    let base = cost(setup, Files::new())?;
    for (what, size, files) in dimensions().filter(|one| is_wanted(one.0)) {
        report.attempt(what, |report| {
            let (small, large) = (cost(setup, files(*size))?, cost(setup, files(size * 10))?);
            let time = (large.seconds - base.seconds) / (small.seconds - base.seconds);
            let memory = (large.memory - base.memory) / (small.memory - base.memory);
            let measured =
                format!("CPU {time:.1}x, memory {memory:.1}x ({:.2} s, {:.0} MiB)", large.seconds, large.memory);
            report.at_most(
                format!("{what}, {size} to {}", size * 10),
                "at most 15x",
                TARGET,
                time.max(memory),
                measured,
            );
            Ok(())
        });
    }
    for request in requests::REQUESTS.iter().filter(|one| is_wanted(one.0)) {
        report.attempt(request.0, |report| requests::measure(setup, request, report));
    }
    Ok(())
}

/// Writes a small federation and these files below `folder`, and returns its directory.
fn write_federation(folder: &Path, files: Files) -> anyhow::Result<PathBuf> {
    let directory = folder.join("federation");
    // With a hosts file, mcdns does not use the resolver.
    let base = [
        ("hosts".to_owned(), String::new()),
        file("host/zone", [domain(u32::MAX, "example.com")]),
        (MASTER_FILE.to_owned(), ZONE_HEAD.to_owned()),
    ];
    for (path, text) in base.into_iter().chain(cluster(0)).chain(files) {
        let path = directory.join(path);
        fs::create_dir_all(path.parent().context("a file has a folder")?)?;
        fs::write(path, text)?;
    }
    Ok(directory)
}

fn cost(setup: &Setup, files: Files) -> anyhow::Result<Cost> {
    let folder = tempfile::tempdir().context("no temporary folder")?;
    let directory = write_federation(folder.path(), files)?;
    let run = |_| {
        let (server, _) = start(setup, &directory, false)?;
        Ok(Cost { seconds: server.processor_time()?, memory: server.peak_memory()? })
    };
    let runs = (0..setup.rounds).map(run).collect::<anyhow::Result<Vec<Cost>>>()?;
    let middle = |part: fn(&Cost) -> f64| median(&runs.iter().map(part).collect::<Vec<_>>()).context("no rounds");
    Ok(Cost { seconds: middle(|cost| cost.seconds)?, memory: middle(|cost| cost.memory)? })
}

/// Runs mcdns until it has listed its findings, which visits every object. Returns it with its admin address.
fn start(setup: &Setup, directory: &Path, accepts_updates: bool) -> anyhow::Result<(Server, SocketAddr)> {
    let (address, admin, log) = (free_address(), free_address(), directory.with_file_name("log"));
    let settings = directory.with_file_name("settings.yaml");
    let mut content = if accepts_updates {
        nsupdate::settings(STATIC_APEX)
    } else {
        json!({"serve": {"zones": [{"apex": STATIC_APEX}]}})
    };
    content["version"] = json!(1);
    if directory.join(routes::STEM).with_extension("yaml").exists() {
        content["sources"]["discovery"]["from"] = json!(routes::SOURCES);
    }
    content["serve"]["zones"][0]["file"] = json!(directory.join(MASTER_FILE));
    fs::write(&settings, content.to_string())?;
    let arguments = [
        "run",
        &directory.to_string_lossy(),
        "--listen",
        &address.to_string(),
        "--admin",
        &admin.to_string(),
        "--settings",
        &settings.to_string_lossy(),
    ];
    let mut arguments = arguments.map(str::to_owned).to_vec();
    arguments.extend(accepts_updates.then(|| format!("--state-dir={}", directory.with_file_name("state").display())));
    let mut server = Server::start(&setup.mcdns, &arguments, address, None, &log)?;
    let started = Instant::now();
    while ask(admin, "GET /api/v1/findings?exact=true&limit=1").is_err() {
        server.check(&log)?;
        ensure!(started.elapsed() < DEADLINE, "no findings after {DEADLINE:?}");
        thread::sleep(Duration::from_millis(20));
    }
    Ok((server, admin))
}

/// Sends `METHOD PATH` to the admin port, and fails unless the status is 200.
fn ask(admin: SocketAddr, request: &str) -> anyhow::Result<()> {
    let (mut stream, mut answer) = (TcpStream::connect(admin)?, String::new());
    stream.set_read_timeout(Some(DEADLINE))?;
    write!(stream, "{request} HTTP/1.1\r\nHost: {admin}\r\nConnection: close\r\n\r\n")?;
    stream.read_to_string(&mut answer)?;
    ensure!(answer.starts_with("HTTP/1.1 200"), "the admin port answers {answer}");
    Ok(())
}

fn file(stem: &str, objects: impl IntoIterator<Item = Value>) -> (String, String) {
    (
        format!("{stem}.yaml"),
        objects.into_iter().flat_map(|object| ["---\n".to_owned(), format!("{object}\n")]).collect(),
    )
}

fn host(objects: impl IntoIterator<Item = Value>) -> Files {
    vec![file("host/objects", objects)]
}

fn object(api_version: &str, kind: &str, namespace: &str, name: &str, mut rest: Value) -> Value {
    let metadata = json!({"namespace": namespace, "name": name, "labels": {"kubefed.io/managed": "true"}});
    (rest["apiVersion"], rest["kind"], rest["metadata"]) = (json!(api_version), json!(kind), metadata);
    rest
}

fn dns_object(kind: &str, namespace: &str, number: u32, rest: Value) -> Value {
    object("multiclusterdns.kubefed.io/v1alpha1", kind, namespace, &format!("o{number}"), rest)
}

fn name(number: u32) -> String {
    format!("n{number}.example.com")
}

fn address(number: u32) -> String {
    Ipv4Addr::from(0x0a00_0001 + number).to_string()
}

fn domain(number: u32, apex: &str) -> Value {
    dns_object(
        "Domain",
        SYSTEM,
        number,
        json!({"domain": apex, "nameServer": "192.0.2.53", "allowedNamespaces": ["shop"]}),
    )
}

fn entry(name: &str, number: u32) -> Value {
    json!({"dnsName": name, "recordType": "A", "targets": [address(number)]})
}

fn weighted(number: u32) -> Value {
    let mut entry = entry(&name(0), number);
    entry["setIdentifier"] = json!(number.to_string());
    entry["providerSpecific"] = json!([{"name": "aws/weight", "value": (number % 256).to_string()}]);
    entry
}

fn endpoint(number: u32, entries: impl IntoIterator<Item = Value>) -> Value {
    dns_object("DNSEndpoint", "shop", number, json!({"spec": {"endpoints": Value::from_iter(entries)}}))
}

/// An IngressDNSRecord and its Ingress in the first cluster.
fn ingress(number: u32, hosts: &[String]) -> Files {
    let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": address(number)}]}}});
    let ingress = object("networking.k8s.io/v1", "Ingress", "shop", &format!("o{number}"), status);
    let record = dns_object("IngressDNSRecord", "shop", number, json!({"spec": {"hosts": hosts}}));
    vec![file(&format!("host/record-{number}"), [record]), file(&format!("members/c0/ingress-{number}"), [ingress])]
}

/// A ready cluster in a region of its own.
fn cluster(number: u32) -> Files {
    let labels = json!({"topology.kubernetes.io/region": format!("r{number}"), "topology.kubernetes.io/zone": "a"});
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node", "labels": labels}});
    let status = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    let cluster = object("core.kubefed.io/v1beta1", "KubeFedCluster", SYSTEM, &format!("c{number}"), status);
    vec![file(&format!("host/cluster-{number}"), [cluster]), file(&format!("members/c{number}/node"), [node])]
}
