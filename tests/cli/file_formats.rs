//! Files as people save them, and oversized ones.

use std::{fs, path::PathBuf};

use crate::program::{Program, Scratch, replace, run, text, until_equal};

const ALL_PUBLISHED: &str = "everything wanted is published";
const DOMAIN: &str = "apiVersion: multiclusterdns.kubefed.io/v1alpha1\nkind: Domain\n\
                      metadata: {name: fed, namespace: kube-federation-system}\ndomain: example.com\n";
const ENDPOINT: &str = "apiVersion: externaldns.k8s.io/v1alpha1\nkind: DNSEndpoint\nmetadata: {name: app, namespace: shop}\n\
                        spec:\n  endpoints:\n  - {dnsName: app.example.com, recordType: A, targets: [192.0.2.1]}\n";
const ZONE: &str = "@ SOA ns.example.net. dns.example.net. 1 900 600 86400 3600\n@ NS ns.example.net.\n\
                    laptop [AGE:3700000] 1200 A 192.0.2.7\nwww A 192.0.2.1\n";

fn federation(scratch: &Scratch) -> PathBuf {
    let root = scratch.path("fed");
    fs::create_dir_all(root.join("host")).expect("a folder");
    for (name, content) in [("hosts", ""), ("host/domain.yaml", DOMAIN), ("host/app.yaml", ENDPOINT)] {
        fs::write(root.join(name), content).expect("a file");
    }
    root
}

fn as_powershell_writes(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn check_says_that_everything_is_published_only_when_it_knows() {
    let scratch = Scratch::new();
    let root = federation(&scratch);
    assert!(run(&["check", text(&root)]).expect_code(0).stderr.contains(ALL_PUBLISHED));

    let (settings, zone) = (scratch.path("settings.yaml"), scratch.path("example.com.zone"));
    fs::write(&settings, "version: 1\n").expect("a file");
    fs::write(&zone, ZONE).expect("a file");
    fs::write(root.join("host/route.yaml"), "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\n")
        .expect("a file");
    for path in [&settings, &zone, &root] {
        let said = run(&["check", text(path)]).expect_code(0).stderr;
        assert!(said.contains("no findings") && !said.contains(ALL_PUBLISHED), "{said}");
    }
}

#[test]
fn a_hosts_file_under_another_name_is_reported() {
    let scratch = Scratch::new();
    let root = federation(&scratch);
    let hosts = root.join("hosts.txt");
    fs::rename(root.join("hosts"), &hosts).expect("a file");
    assert!(run(&["check", text(&root)]).expect_code(0).stdout.contains("hosts.txt: warning[misplaced]"));
    assert_eq!(run(&["check", text(&root), "--hosts", text(&hosts)]).expect_code(0).stdout, "");
}

#[test]
fn a_windows_export_is_served_under_its_zone_with_the_ttls_of_bind() {
    let scratch = Scratch::new();
    let file = scratch.path("example.com.dns");
    fs::write(&file, as_powershell_writes(ZONE)).expect("a file");
    let checked = run(&["check", text(&file)]).expect_code(0);
    assert!(checked.stderr.contains("the apex example.com is taken from the file name"), "{}", checked.summary());
    let program = Program::serve(&[&file]);
    assert_eq!(program.dig("www.example.com A").answer, ["www.example.com. 3600 IN A 192.0.2.1"]);
    assert_eq!(program.dig("laptop.example.com A").answer, ["laptop.example.com. 1200 IN A 192.0.2.7"]);
}

#[test]
fn a_cloudflare_export_has_one_finding_about_its_first_line() {
    let scratch = Scratch::new();
    let file = scratch.path("example.com.txt");
    let export = "example.com\t3600\tIN\tSOA\ta.example.net. b.example.net. 1 2 3 4 5\n\
                  example.com.\t86400\tIN\tNS\ta.example.net.\n";
    fs::write(&file, export).expect("a file");
    let expected = ":1:1: warning[zone-syntax]: `example.com` has no final dot, and is read as the apex\n  \
                    help: write `example.com.`\n";
    assert_eq!(run(&["check", text(&file)]).expect_code(0).stdout, format!("{}{expected}", text(&file)));
}

#[test]
fn a_running_server_keeps_its_records_through_bad_versions_of_a_file() {
    let scratch = Scratch::new();
    let root = federation(&scratch);
    let file = root.join("host/app.yaml");
    fs::write(&file, as_powershell_writes(ENDPOINT)).expect("a file");
    let program = Program::run(&root);
    let aliases = format!("x-a: &a {}\nx-b: [{}]\n", "x".repeat(100_000), "*a,".repeat(30_000));
    for (content, finding) in [
        ("\u{feff}\r\n".to_owned(), "the file is empty"),
        ("# nothing\n".to_owned(), "empty except for comments"),
        (ENDPOINT.replace("endpoints:", "endpoint:"), "spec.endpoint"),
        (ENDPOINT.replace("shop", "Shop"), "cannot be a namespace"),
        (ENDPOINT.repeat(2), "appears twice"),
        (format!("{ENDPOINT}{aliases}"), "anchors and aliases copy more than"),
    ] {
        replace(&file, &content);
        program.until_log_has(finding);
        assert_eq!(program.data("app.example.com A"), ["192.0.2.1"], "{finding}");
    }
    replace(&file, "kind: List\nitems: []\n");
    until_equal("an empty List deletes", &"NXDOMAIN".to_owned(), || program.dig("app.example.com A").status);
}
