//! The checklist, `explain KIND/NAME`, and the commands that messages suggest.

use std::{fs, path::Path};

use rstest::rstest;
use serde_json::{Value, json};

use crate::program::{Program, Scratch, edit, eventually, repository, run, text};

const DEMO: &str = "deploy/demo/two-regions";
const LABELS: &str = "deploy/demo/sources/labels";

fn start(scratch: &Scratch, federation: &Path, publishers: &Value) -> Program {
    let file = scratch.path("settings.json");
    fs::write(&file, json!({"version": 1, "publish": {"manager": "test", "to": publishers}}).to_string())
        .expect("a file");
    Program::run_with(&[text(federation), "--settings", text(&file)])
}

/// Waits until the text, the exit code, the API, the console and the metric have this verdict. Returns the text.
#[track_caller]
fn until_verdict(program: &Program, verdict: &str, cause: &str) -> String {
    let level = ["ok", "warning", "error"].iter().position(|one| *one == verdict);
    let status = || run(&["status", "--admin", &program.admin.to_string()]);
    eventually(verdict, || {
        let (shown, metrics, line) = (status().stdout, program.page("/metrics").1, format!("Verdict: {verdict}"));
        let levels =
            metrics.lines().filter_map(|line| line.strip_prefix("mcdns_verdict{")?.rsplit(' ').next()?.parse().ok());
        let agrees = levels.max() == level
            && program.api("GET overview")["verdict"] == verdict
            && program.page("/").1.contains(&line);
        (agrees && shown.contains(&line) && shown.contains(cause)).then_some(()).ok_or(shown)
    });
    status().expect_code((verdict == "error").into()).stdout
}

#[rstest]
#[case(json!({"zones": ["example.com"], "memory": {}}), "ok", "example.com: published")]
#[case(json!({"zones": ["example.com"], "memory": {}, "policy": "dry-run"}), "ok", "dry run")]
#[case(json!({"zones": ["exmaple.com"], "memory": {}}), "error", "has the zone exmaple.com, but no Domain does")]
#[case(json!({"zones": ["example.com"], "webhook": {"url": format!("http://{}", support::free_address())}}), "error", "cannot be published")]
fn a_publisher_is_ok_only_if_it_does_what_was_asked(
    #[case] mut publisher: Value,
    #[case] verdict: &str,
    #[case] cause: &str,
) {
    let scratch = Scratch::new();
    publisher["name"] = json!("one");
    let program = start(&scratch, Path::new(DEMO), &json!([publisher]));
    let shown = until_verdict(&program, verdict, cause);
    assert!(!shown.contains("cannot be published") || !shown.contains("example.com: published"), "{shown}");
    eventually("`mcdns findings` agrees", || {
        let errors = run(&["findings", "--severity", "error", "--admin", &program.admin.to_string()]).stdout;
        if verdict == "error" { errors.contains(cause) } else { errors.is_empty() }.then_some(()).ok_or(errors)
    });
}

fn start_with(scratch: &Scratch, federation: &Path, settings: &str) -> Program {
    let file = scratch.path("settings.yaml");
    fs::write(&file, format!("version: 1\nlog: {{format: json}}\n{settings}")).expect("a file");
    Program::run_with(&[text(federation), "--settings", text(&file), "--state-dir", text(&scratch.path("state"))])
}

#[test]
fn a_signed_zone_with_a_publisher_is_ok_and_logs_no_warning() {
    let scratch = Scratch::new();
    let settings = "serve: {zones: [{apex: example.com, dnssec: {enabled: true}}]}\n\
                    publish: {manager: test, to: [{name: one, zones: [example.com], memory: {}}]}";
    let program = start_with(&scratch, Path::new(DEMO), settings);
    until_verdict(&program, "ok", "1 zone signed online");
    assert!(program.log().contains("unsigned-copy") && !program.log().contains("WARN"), "{}", program.log());
}

#[test]
fn the_outage_of_a_workload_concerns_only_its_namespace() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let settings = "findings: {accept: [{code: pool-down, subject: ServiceDNSRecord shop/w*}, {code: no-targets}]}";
    let program = start_with(&scratch, &federation, settings);
    for file in ["members/tokyo-1/web.yaml", "members/ohio-1/checkout.yaml"] {
        edit(&federation.join(file), "ready: true", "ready: false");
    }
    until_verdict(&program, "error", "(installation: ok, namespaces: error)");
    for (flag, code, expected) in [
        ("--scope=installation", 0, "Verdict: ok for the installation (namespaces: error)"),
        ("--scope=namespaces", 1, "shop/checkout"),
        ("-nshop", 1, "shop/checkout"),
        ("-nsohp", 0, "namespace sohp has no names"),
    ] {
        let shown = run(&["status", flag, "--admin", &program.admin.to_string()]).expect_code(code).stdout;
        assert!(shown.contains(expected), "{shown}");
    }
    let metrics = program.page("/metrics").1;
    let has_series = |name: &str| metrics.contains(&format!("workload=\"{name}\""));
    assert!(has_series("checkout") && !has_series("web") && !metrics.contains("mcdns_problem{"), "{metrics}");

    edit(&federation.join("members/ohio-1/checkout.yaml"), "ready: false", "ready: true");
    eventually("the end is logged", || {
        let (log, parts) =
            (program.log(), ["finding ended", r#""reason":"no-ready-endpoints""#, r#""namespace":"shop""#]);
        let is_logged = log.lines().any(|line| parts.iter().all(|part| line.contains(part)));
        is_logged.then_some(()).ok_or(log)
    });
}

#[rstest]
#[case("no-stanby", "did you mean `no-standby`?")]
#[case("field-unknown-at-site", "remove the entry")]
fn an_acceptance_of_an_unknown_code_is_a_warning(#[case] code: &str, #[case] help: &str) {
    let scratch = Scratch::new();
    let file = scratch.path("settings.yaml");
    fs::write(&file, format!("version: 1\nfindings: {{accept: [{{code: {code}}}]}}")).expect("a file");
    let stderr = run(&["settings", "--settings", text(&file)]).expect_code(0).stderr;
    assert!(stderr.contains("warning[refused-setting]") && stderr.contains(help), "{stderr}");
}

#[rstest]
#[case("{subject: Service a/b}", "code: is missing")]
#[case("{code: no-standby, subject: 'Service */b'}", "has a * before its end")]
fn an_acceptance_that_cannot_match_is_refused(#[case] entry: &str, #[case] error: &str) {
    let scratch = Scratch::new();
    let file = scratch.path("settings.yaml");
    fs::write(&file, format!("version: 1\nfindings: {{accept: [{entry}]}}")).expect("a file");
    let told = run(&["settings", "--settings", text(&file)]).summary();
    assert!(told.contains(error), "{told}");
}

#[test]
fn an_installation_without_members_is_not_ok() {
    let scratch = Scratch::new();
    let federation = scratch.path("federation");
    fs::create_dir_all(federation.join("host")).expect("a folder");
    fs::copy(repository().join(DEMO).join("host/domain.yaml"), federation.join("host/domain.yaml")).expect("a file");
    until_verdict(&Program::run(&federation), "warning", "no member is joined");
}

#[rstest]
#[case("members/ohio/blog.yaml", "blog.example.com", "blog.exmple.com", "blog.exmple.com")]
#[case("members/ohio/web.yaml", "ingress:", "pending:", "has lost its addresses")]
fn a_labelled_object_without_effect_is_not_ok(
    #[case] file: &str,
    #[case] old: &str,
    #[case] new: &str,
    #[case] cause: &str,
) {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(LABELS);
    let program = Program::run_with(&[text(&federation), "--settings", text(&federation.join("settings.yaml"))]);
    until_verdict(&program, "ok", "");
    edit(&federation.join(file), old, new);
    until_verdict(&program, "warning", cause);
}

#[test]
fn only_an_error_blocks_a_wait_and_its_commands_work_as_printed() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    let wait = |time| run(&["status", "--wait", "--timeout", time, "--admin", &program.admin.to_string()]);
    for file in ["members/tokyo-1/web.yaml", "members/ohio-1/checkout.yaml"] {
        edit(&federation.join(file), "ready: true", "ready: false");
    }
    let shown = until_verdict(&program, "error", "`mcdns explain checkout.shop");
    for command in shown.split('`').filter_map(|text| text.strip_prefix("mcdns ")) {
        run(&command.split(' ').collect::<Vec<_>>()).expect_code(0);
    }
    assert!(wait("1s").expect_code(1).summary().contains("shop/checkout: no cluster has a usable target"));
    edit(&federation.join("members/ohio-1/checkout.yaml"), "ready: false", "ready: true");
    assert!(wait("2m").expect_code(0).stdout.contains("Verdict: warning"));
}

#[rstest]
#[case("labels: {}", "it has no label mcdns.io/publish")]
#[case("labels: {mcdns.io/publish: 'yes'}", "is `yes`, not `true`")]
#[case("labels: {mcdns.io/pubish: 'true'}", "`mcdns.io/pubish` is misspelt")]
#[case("annotations: {mcdns.io/publish: 'true'}", "is an annotation, but must be a label")]
#[case("annotations: {external-dns.kubernetes.io/hostname: a.example.com}", "does not list annotations")]
fn a_near_miss_is_named_for_the_object_and_for_its_name(#[case] metadata: &str, #[case] why: &str) {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(LABELS);
    let service = format!("{{apiVersion: v1, kind: Service, metadata: {{name: api, namespace: shop, {metadata}}}}}");
    fs::write(federation.join("members/ohio/api.yaml"), service).expect("a file");
    let explain = |arguments: &[&str]| -> Value {
        let settings = federation.join("settings.yaml");
        let all = [&["explain"], arguments, &[text(&federation), "--settings", text(&settings), "-o", "json"]].concat();
        serde_json::from_str(&run(&all).expect_code(0).stdout).expect("JSON")
    };
    let clusters = &explain(&["svc/api", "-n", "shop"])["clusters"];
    assert_eq!(
        json!([clusters[0]["exists"], clusters[0]["selected"], clusters[1]["exists"]]),
        json!([true, false, false])
    );
    assert!(clusters[0]["reason"].to_string().contains(why), "{clusters}");
    let hints = &explain(&["api.shop.galactic.svc.example.com"])["hints"];
    assert!(hints[0].to_string().contains(why) && hints[1].is_null(), "{hints}");
}

#[test]
fn the_loser_of_a_conflict_is_not_explained_with_the_clusters_of_the_winner() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(LABELS);
    let ingress = "{apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {rules: [{host: blog.example.com}]},
        metadata: {name: copy, namespace: zoo, labels: {mcdns.io/publish: 'true'}},
        status: {loadBalancer: {ingress: [{ip: 192.0.2.99}]}}}";
    fs::write(federation.join("members/ohio/copy.yaml"), ingress).expect("a file");
    let settings = federation.join("settings.yaml");
    let shown = run(&["explain", "ingress/copy", "-n", "zoo", text(&federation), "--settings", text(&settings)]).stdout;
    assert!(shown.contains("ohio\tyes\tyes\tsee its names and findings"), "{shown}");
}

#[test]
fn a_server_lists_the_names_of_an_object_with_their_publishers() {
    let scratch = Scratch::new();
    let program = start(&scratch, Path::new(DEMO), &json!([{"name": "one", "zones": ["example.com"], "memory": {}}]));
    let explain = |object, namespace| run(&["explain", object, "-n", namespace, "--admin", &program.admin.to_string()]);
    eventually("the name is published", || {
        let shown = explain("service/checkout", "shop").expect_code(0).stdout;
        let expected = [
            "is selected in 1 of 3",
            "tokyo-1\tno\tno",
            "checkout.shop.galactic.svc.example.com: addresses",
            "publisher one: Published",
        ];
        expected.iter().all(|text| shown.contains(text)).then_some(()).ok_or(shown)
    });
    for (object, namespace, error) in [
        ("pod/web", "shop", "valid kind"),
        ("svc/web", "../x", "valid namespace"),
        ("web.example.com", "shop", "KIND/NAME"),
    ] {
        assert!(explain(object, namespace).expect_code(2).stderr.contains(error), "{error}");
    }
}
