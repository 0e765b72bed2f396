//! The manual says what the program does: tables and examples in it are held against the code.
//!
//! `cargo xtask golden --update` rewrites the generated tables.

#![allow(clippy::expect_used, clippy::panic, reason = "a test may say what it expects")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    fs,
    io::{Read as _, Write as _},
    net::{TcpStream, UdpSocket},
    num::NonZeroU32,
    path::{Path, PathBuf},
    time::Duration,
};

use mcdns::settings::{Flags, Settings};
use mcdns_admin::{
    Admin,
    host_metrics::{collect_sources, collect_tokens, collect_writer},
    probe_metrics::collect_probes,
    publish_metrics::{collect_backlogs, collect_publishers, collect_team_holds},
    webhook_metrics::collect_webhook,
};
use mcdns_control::{
    EventCounts, Leadership, WriterReport,
    join::objects::{HEALTH_PATHS, READ, READ_VERBS},
    writer,
};
use mcdns_model::{
    Timestamp,
    check::{FindingCode, Reason},
};
use mcdns_publish::ZoneReport;
use mcdns_serve::{Dnstap, DnstapOutput, Listener, PolicyStore, Server};
use mcdns_sources::{
    kubernetes::{ClusterReport, HealthReport, KindReport, Report, Validity},
    objects::{Rights, source_names},
};

use crate::reference::{self, assert_generated};

/// Patience for an answer on the loopback interface.
const PATIENCE: Duration = Duration::from_secs(10);

fn top() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn page(name: &str) -> PathBuf {
    top().join("docs").join(name)
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// What stands between the line that starts with `<!-- name` and the next `<!-- end -->`.
pub(crate) fn marked<'a>(text: &'a str, name: &str) -> (&'a str, &'a str, &'a str) {
    let start = text.find(&format!("<!-- {name}")).expect("the mark");
    let start = start + text[start..].find('\n').expect("a line") + 1;
    let end = start + text[start..].find("<!-- end -->").expect("the end mark");
    (&text[..start], &text[start..end], &text[end..])
}

/// First cells of the rows of all tables that stand in code form.
fn first_cells(text: &str) -> BTreeSet<String> {
    let cells = text.lines().filter_map(|line| line.strip_prefix("| `")?.split_once('`'));
    cells.map(|(cell, _)| cell.to_owned()).collect()
}

/// Returns the doc comment of a reason from `source`, the text of the table of reasons.
fn meaning(source: &str, reason: Reason) -> String {
    let row = format!(" {reason:?} = \"{}\"", reason.as_str());
    let (above, _) = source.split_once(&row).expect("the row of the reason");
    let mut lines: Vec<&str> =
        above.trim_end().lines().rev().map_while(|line| line.trim_start().strip_prefix("/// ")).collect();
    assert!(!lines.is_empty(), "{reason:?} has no doc comment directly above its row");
    lines.reverse();
    lines.join(" ")
}

/// The manual only names these reasons, because their comments add nothing to their names and their codes.
const PLAIN_REASONS: &[Reason] = &[
    Reason::InvalidDocument,
    Reason::EmptyFile,
    Reason::InvalidHostsEntry,
    Reason::FileUnreadable,
    Reason::DirectoryUnreadable,
    Reason::HostsFileUnreadable,
    Reason::ResourceForbidden,
    Reason::InventoryUnreadable,
    Reason::NacosUnreadable,
    Reason::NacosServiceUnreadable,
    Reason::ServerNotReady,
    Reason::StateUnwritable,
    Reason::TokenRenewalFailed,
    Reason::PolicyTargetMissing,
    Reason::DrainRecordMissing,
    Reason::InvalidField,
    Reason::MissingField,
    Reason::UnknownField,
    Reason::IneffectiveField,
    Reason::UnknownKind,
    Reason::NotAnObject,
    Reason::NoSuchCluster,
    Reason::NoSuchRegion,
    Reason::UnusableTarget,
    Reason::CheckFailing,
    Reason::NameOutsideZones,
    Reason::HostOutsideDomains,
    Reason::NoUsableTarget,
    Reason::NoExternalAddress,
    Reason::GatewayNotProgrammed,
    Reason::GatewayWithoutAddress,
    Reason::NacosGroupEmpty,
    Reason::InvalidEntry,
    Reason::InvalidEntryTarget,
    Reason::WebhookEndpointInvalid,
    Reason::ZoneStoreDamaged,
    Reason::ZoneStoreUnavailable,
];

/// Renders the section of a code that has reasons.
fn reasons_section(source: &str, code: FindingCode, reasons: Vec<Reason>) -> String {
    let (plain, described): (Vec<Reason>, Vec<Reason>) =
        reasons.into_iter().partition(|reason| PLAIN_REASONS.contains(reason));
    let mut parts = vec![format!("### `{}` ({})\n\n{}\n", code.as_str(), code.severity(), code.explanation())];
    if !described.is_empty() {
        let rows = described.iter().map(|reason| [reference::code([reason.as_str()]), meaning(source, *reason)]);
        parts.push(reference::table(["Reason", "Meaning"], rows));
    }
    if !plain.is_empty() {
        let label = if described.is_empty() { "Reasons" } else { "Further reasons" };
        parts.push(format!("{label}: {}.\n", reference::code(plain.into_iter().map(Reason::as_str))));
    }
    parts.join("\n")
}

#[test]
fn the_manual_lists_every_finding_code_and_reason() {
    let source = read(&top().join("src/model/check/reason.rs"));
    let mut rows = Vec::new();
    let mut sections = Vec::new();
    for &code in FindingCode::ALL {
        let reasons: Vec<Reason> = Reason::ALL.iter().copied().filter(|reason| reason.code() == code).collect();
        if reasons.is_empty() {
            rows.push([reference::code([code.as_str()]), code.severity().to_string(), code.explanation().to_owned()]);
        } else {
            sections.push(reasons_section(&source, code, reasons));
        }
    }
    let codes = reference::table(["Code", "Severity", "Meaning"], rows);
    assert_generated("findings.md", &[("findings", &codes), ("reasons", &sections.join("\n"))]);
}

#[test]
fn the_permissions_of_the_manual_are_those_that_join_gives() {
    let code = |words: &[&str]| words.iter().map(|word| format!("`{word}`")).collect::<Vec<_>>();
    let mut table = "| Where | What | Verbs |\n|---|---|---|\n".to_owned();
    for (groups, resources) in READ {
        let of = match groups {
            [""] => String::new(),
            groups => format!(" of {}", code(groups).join(" and ")),
        };
        let (what, verbs) = (code(resources).join(", "), READ_VERBS.join(", "));
        writeln!(table, "| everywhere | {what}{of} | {verbs} |").expect("a string takes it");
    }
    writeln!(table, "| paths | {} | get |", code(HEALTH_PATHS).join(", ")).expect("a string takes it");
    table.push_str("| system namespace | `serviceaccounts/token` of its own ServiceAccount | create |\n");
    assert_generated("permissions.md", &[("permissions", &table)]);
}

#[test]
fn the_manual_names_every_right_page_and_demo_of_the_sources() {
    let (index, members) = (read(&page("reference/sources/README.md")), read(&page("reference/permissions.md")));
    let (_, table, _) = marked(&members, "rights of sources");
    for source in source_names() {
        assert!(index.contains(&format!("`{source}`")), "the index omits {source}");
        let row = table.lines().find(|row| row.starts_with(&format!("| `{source}` |"))).unwrap_or_default();
        let written: BTreeSet<&str> = row.split('`').skip(3).step_by(2).collect();
        let mut expected = BTreeSet::new();
        for (group, mut resources) in Rights::of(&[source]).member {
            resources.retain(|one| !READ.iter().any(|(groups, read)| groups.contains(&group) && read.contains(one)));
            expected.extend((!group.is_empty() && !resources.is_empty()).then_some(group));
            expected.extend(resources);
        }
        assert_eq!(written, expected, "the rights of {source}");
    }
    for folder in [page("reference/sources"), top().join("deploy/demo/sources")] {
        for entry in fs::read_dir(folder).expect("a folder") {
            let name = entry.expect("an entry").file_name().into_string().expect("a name");
            assert!(name == "README.md" || index.contains(&format!("{name})")), "the index has no link to {name}");
        }
    }
}

#[test]
fn every_code_and_reason_in_the_rule_book_exists() {
    let rules = read(&page("reference/names-and-levels.md"));
    let codes: BTreeSet<&str> = FindingCode::ALL.iter().map(|code| code.as_str()).collect();
    let words = rules.split('`').skip(1).step_by(2);
    let written: Vec<&str> = words
        .filter(|word| {
            codes.contains(word)
                || word.contains('-') && word.chars().all(|letter| letter.is_ascii_lowercase() || letter == '-')
        })
        .filter(|word| !matches!(*word, "kube-federation-system"))
        .collect();
    let unknown: Vec<_> = written.iter().filter(|word| !codes.contains(*word)).collect();
    assert!(unknown.is_empty(), "no such finding: {unknown:?}");
    let source = read(&top().join("src/engine/inspect/status.rs"));
    for reason in
        rules.split('`').skip(1).step_by(2).filter_map(|word| word.split_once('/')).filter_map(|(condition, reason)| {
            (condition.ends_with("=True") || condition.ends_with("=False")).then_some(reason)
        })
    {
        assert!(source.contains(&format!("\"{reason}\"")), "no such reason: {reason}");
    }
}

#[test]
fn the_settings_example_is_accepted_and_no_key_is_left_out() {
    let file = page("reference/settings-example.yaml");
    let yaml = read(&file);
    let settings = Settings::resolve_with(
        Some(&file),
        std::iter::empty(),
        &Flags::default(),
        mcdns_daemon::publishers::check_providers,
    );
    let settings = settings.unwrap_or_else(|refused| panic!("{refused}"));
    assert_eq!(settings.zones.len(), 1);

    let defaults = Settings::resolve(None, std::iter::empty(), &Flags::default()).expect("defaults");

    for line in defaults.describe().lines() {
        let key = line.split_whitespace().next().expect("a key");

        // A key of a table may be written in one line with those above it, but it must be there.
        let last = key.rsplit('.').next().expect("a part");
        assert!(yaml.contains(&format!("{last}:")), "the example does not have {key}");
    }
}

#[test]
fn the_settings_that_the_chart_renders_are_accepted() {
    let folder = tempfile::tempdir().expect("a folder");
    let goldens = fs::read_dir(top().join("tests/golden/chart")).expect("goldens");
    let mut accepted = 0;
    for golden in goldens {
        let golden = golden.expect("an entry").path();
        let objects: Vec<serde_json::Value> = serde_saphyr::from_multiple(&read(&golden)).expect("YAML");
        let texts = objects.iter().filter_map(|object| object["data"]["settings.yaml"].as_str());
        let [text] = texts.collect::<Vec<_>>()[..] else { panic!("{}: one settings file", golden.display()) };
        let file = folder.path().join("settings.yaml");
        fs::write(&file, text).expect("written");
        match Settings::resolve_with(
            Some(&file),
            std::iter::empty(),
            &Flags::default(),
            mcdns_daemon::publishers::check_providers,
        ) {
            Ok(settings) => {
                assert!(settings.state_dir.value.is_some(), "{}", golden.display());
                // Else SkyDNS keys that somebody adds would switch it off.
                assert!(settings.kubernetes.is_mentioned, "{}", golden.display());
                accepted += 1;
            }
            // Files that a Secret brings are not here.
            Err(refused) => {
                let text = refused.to_string();
                let errors = text.lines().filter(|line| line.contains("error["));
                let odd: Vec<_> =
                    errors.filter(|line| !line.contains("/etc/mcdns/") && !line.contains("kubeconfig")).collect();
                assert!(odd.is_empty(), "{}: {odd:?}", golden.display());
            }
        }
    }
    assert!(accepted >= 3, "{accepted} settings files are too few");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_metrics_of_the_manual_are_those_of_the_program() {
    let (runtime, _inbox) = mcdns_runtime::RuntimeHandle::new();
    let listeners = [Listener::plain("127.0.0.1:0".parse().expect("an address"))];
    let server = Server::bind(&listeners, 1, runtime.store(), &PolicyStore::default());
    let server = server.expect("a server");
    // Some metrics are there only where dnstap is on; nobody listens to it.
    let folder = tempfile::tempdir().expect("a folder");
    let dnstap = Dnstap {
        output: DnstapOutput::Socket(folder.path().join("nobody")),
        sample: NonZeroU32::MIN,
        identity: None,
        version: None,
        queries: true,
        responses: true,
    };
    server.counters().taps().set(None, Some(&dnstap)).expect("a thread");
    let mut admin = Admin::new(runtime).expect("an admin port");
    // Others are there only where Kubernetes is observed.
    let kind = KindReport { heard: Some(Timestamp(0)), ..KindReport::default() };
    let host = ClusterReport { kinds: vec![kind], health: Some(health()), ..ClusterReport::default() };
    let report = Report { host, ..Report::default() };
    admin.metrics.add(move |families| collect_sources(&report, 0, families));
    let token = Validity { expires: jiff::Timestamp::UNIX_EPOCH, lifetime: 3600 };
    admin.metrics.add(move |families| collect_tokens(&[("c1".into(), token)], families));
    let writer = writer_report();
    admin.metrics.add(move |families| collect_writer(&writer, families));
    // And others where something is published, or external-dns publishes here.
    admin.metrics.add(|families| collect_publishers(&[zone_report()], families));
    admin.metrics.add(|families| collect_team_holds(&[zone_report()], |_, _| false, families));
    admin.metrics.add(|families| collect_backlogs([("aws", &zone_report().zone, 0)], families));
    admin.metrics.add(|families| collect_webhook(&[(("/records", "ok"), 1)].into(), 0, families));
    let publishes = vec![mcdns_admin::SitePublisher::default()];
    let sites = [mcdns_admin::SiteSummary { last_report: Some(Timestamp(0)), publishes, ..Default::default() }];
    admin.metrics.add(move |families| mcdns_admin::collect_sites(&sites, Timestamp(0), families));
    let probes = mcdns_probe::Statistics { peers: [("https://peer".to_owned(), true)].into(), ..Default::default() };
    admin.metrics.add(move |families| collect_probes(&probes, families));
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let _admin = admin.serve(listener, &server).expect("a thread");
    let dns = server.addresses()[0];
    let exposition = tokio::task::spawn_blocking(move || {
        // One answer, so that the metric with a label for RCODEs has a line.
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a socket");
        socket.set_read_timeout(Some(PATIENCE)).expect("a time limit");
        socket.send_to(b"\0\x01\0\0\0\x01\0\0\0\0\0\0\x07example\0\0\x01\0\x01", dns).expect("sent");
        socket.recv(&mut [0; 512]).expect("an answer");
        let mut stream = TcpStream::connect(address).expect("a connection");
        stream.set_read_timeout(Some(PATIENCE)).expect("a time limit");
        write!(stream, "GET /metrics HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").expect("sent");
        let mut text = String::new();
        stream.read_to_string(&mut text).expect("an exposition");
        text
    });
    // The metric of steered answers appears with the first one.
    let demo = crate::program::Program::start(&["demo", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"]);
    demo.dig("hello.example.com");
    let exposition = exposition.await.expect("no panic") + &demo.page("/metrics").1;
    demo.stop();
    // Those of updates and DNSSEC need zones that use them.
    let site = crate::program::site::Site::new(&[
        &format!("{{apex: example.com, {}, dnssec: {{enabled: true}}}}", crate::program::site::ADMIN_GRANT),
        &format!("{{apex: signed.example, file: {}}}", top().join("tests/cli/signed.example.zone").display()),
    ]);
    let exposition = exposition + &site.start().page("/metrics").1;
    // Those of problems need a federation that has some.
    let exposition = exposition + &crate::program::Program::run_with(&["tests/federations/broken"]).page("/metrics").1;
    let exposition = exposition + &crate::member_checks::metrics();
    assert_generated("metrics.md", &[("metrics", &reference::metrics(&exposition))]);
}

fn health() -> HealthReport {
    let (mode, why) = (mcdns_model::member::HealthMode::Own, String::new());
    HealthReport { mode, why, outcome: None, probed: None, written_counts: false }
}

fn zone_report() -> ZoneReport {
    ZoneReport {
        publisher: "tries".to_owned(),
        zone: "example.com".parse().expect("a name"),
        leading: true,
        in_sync: true,
        pending: 0,
        delayed: Vec::new(),
        published: 0,
        quarantined: Vec::new(),
        held: Vec::new(),
        skipped: Vec::new(),
        drifted: Vec::new(),
        repairs: mcdns_publish::Repairs::default(),
        last_error: None,
        last_error_kind: None,
        changes: 0,
        calls: 0,
        comparisons: 0,
    }
}

fn writer_report() -> WriterReport {
    WriterReport {
        leadership: Leadership::Follower { holder: None },
        waiting: [("shared", 0), ("refresh", 0), ("answers", 0), ("status", 0)],
        in_flight: 0,
        oldest: None,
        writes: BTreeMap::from([(("status", "written"), 1)]),
        times: writer::Times::default(),
        stopped: Vec::new(),
        problems: BTreeMap::new(),
        events: EventCounts::default(),
    }
}

#[test]
fn the_permissions_at_aws_are_those_of_the_policies_on_file() {
    let text = read(&page("providers/route53.md"));
    let policies = ["route53-policy.json", "route53-health-checks-policy.json"].map(|file| {
        serde_json::from_str::<serde_json::Value>(&read(&top().join("deploy/aws").join(file))).expect("JSON")
    });
    let statements = policies.iter().flat_map(|policy| policy["Statement"].as_array().expect("statements"));
    let actions = statements.flat_map(|statement| statement["Action"].as_array().expect("actions"));
    let allowed: BTreeSet<String> = actions.map(|action| action.as_str().expect("an action").to_owned()).collect();
    let told = first_cells(&text).into_iter().filter(|cell| cell.starts_with("route53:"));
    assert_eq!(told.collect::<BTreeSet<_>>(), allowed);
    for trust in ["trust-pod-identity.json", "trust-service-account.json"] {
        let json: serde_json::Value = serde_json::from_str(&read(&top().join("deploy/aws").join(trust))).expect("JSON");
        assert_eq!(json["Statement"][0]["Effect"], "Allow", "{trust}");
        assert!(text.contains(trust), "{trust}");
    }
}

/// Returns the files below a folder, without build output.
fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    let entries = entries.filter(|path| !path.ends_with("target"));
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

#[test]
fn every_link_between_pages_leads_somewhere() {
    let pages = [vec![top().join("README.md")], files(&page("")), files(&top().join("providers"))].concat();
    let mut count = 0;
    for file in pages.iter().filter(|path| is_markdown(path)) {
        let text = read(file);
        let inline = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        let defined = text.lines().filter(|line| line.starts_with('[')).filter_map(|line| line.split_once("]: "));
        for target in inline.chain(defined.map(|(_, target)| target)) {
            let path = target.split('#').next().expect("a first part");
            if path.is_empty() || path.contains("://") {
                continue;
            }
            assert!(file.with_file_name(path).exists(), "{}: {target} is not there", file.display());
            count += 1;
        }
    }
    assert!(count > 20, "{count} links are too few to be all");
}

#[test]
fn help_texts_and_the_chart_name_pages_that_exist() {
    let mut count = 0;
    for file in ["tests/golden/help", "deploy/chart", "deploy/demo"].iter().flat_map(|path| files(&top().join(path))) {
        for rest in read(&file).split(" docs/").skip(1) {
            let (name, _) = rest.split_once(".md").expect("the name of a page");
            assert!(page(&format!("{name}.md")).exists(), "{}: there is no page {name}", file.display());
            count += 1;
        }
    }
    assert!(count > 10, "{count} references are too few to be all");
}
