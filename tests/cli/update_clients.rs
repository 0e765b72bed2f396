//! Programs that publish through dynamic updates: external-dns, and lego and certbot with the ACME server Pebble.

use std::{fs, net::SocketAddr, path::PathBuf};

use rstest::rstest;
use serde_json::json;
use support::{
    external_dns::{self, Connector, Endpoint},
    free_address,
};

use crate::program::{
    Program, Scratch,
    certificate::certify_for,
    finish, repository,
    site::{ADMIN_GRANT, APEX, SECRET, Site, start_server, transfer},
    text, tool,
};

/// One run of external-dns, which reads the zone by AXFR.
#[track_caller]
fn publish(program: &Program, endpoints: &[&str]) -> external_dns::Finished {
    let endpoints: Vec<_> = endpoints.iter().map(|line| Endpoint::parse(line)).collect();
    let mut command = Connector::start(&endpoints).command();
    command.args(["--provider=rfc2136", "--registry=txt", "--txt-owner-id=test", "--rfc2136-tsig-axfr"]);
    command.args(["--rfc2136-host=127.0.0.1", "--rfc2136-tsig-keyname=admin", "--rfc2136-tsig-secret-alg=hmac-sha256"]);
    command.args([format!("--rfc2136-port={}", program.server.port()), format!("--rfc2136-tsig-secret={SECRET}")]);
    command.args([format!("--rfc2136-zone={APEX}"), format!("--domain-filter={APEX}")]);
    external_dns::finish(&mut command).expect_success()
}

#[test]
fn external_dns_creates_changes_and_deletes_its_records() {
    let site = Site::new(&[&format!("{{apex: {APEX}, {ADMIN_GRANT}, transfer: {{keys: [admin]}}}}")]);
    let program = site.start();
    let generated = program.data("web.example.com A");
    let first = [
        "app.example.com 60 A 192.0.2.1 192.0.2.2",
        "app.example.com 60 AAAA 2001:db8::1",
        "alias.example.com 120 CNAME other.example.org",
        "*.wild.example.com 60 A 192.0.2.3",
    ];
    publish(&program, &first);
    assert_eq!(program.data("app.example.com A"), ["192.0.2.1", "192.0.2.2"]);
    assert_eq!(program.data("app.example.com AAAA"), ["2001:db8::1"]);
    assert_eq!(program.data("any.wild.example.com A"), ["192.0.2.3"]);
    assert_eq!(program.dig("alias.example.com A").answer, ["alias.example.com. 120 IN CNAME other.example.org."]);
    assert_eq!(program.data("a-app.example.com TXT"), ["\"heritage=external-dns,external-dns/owner=test\""]);
    let again = publish(&program, &first);
    assert!(again.nothing_to_do(), "{}", again.log);

    // external-dns adds the A before it deletes the CNAME, so the A takes a second run (RFC 2136 section 3.4.2.2).
    let second = ["app.example.com 60 A 192.0.2.9", "alias.example.com 60 A 192.0.2.7"];
    publish(&program, &second);
    assert_eq!(program.data("app.example.com A"), ["192.0.2.9"]);
    assert_eq!(program.data("app.example.com AAAA"), [""; 0]);
    publish(&program, &second);
    assert_eq!(program.data("alias.example.com A"), ["192.0.2.7"]);

    publish(&program, &[]);
    for name in ["app", "a-app", "alias", "any.wild"] {
        assert_eq!(program.dig(&format!("{name}.{APEX} TXT")).status, "NXDOMAIN", "{name}");
    }
    assert_eq!(program.data("web.example.com A"), generated);
}

/// The wildcard shares its challenge name with its parent, and the last name is a CNAME fallback.
const NAMES: [&str; 4] = [
    "web.example.com",
    "*.shop.example.com",
    "shop.example.com",
    "checkout.shop.galactic.svc.ap-northeast-1.example.com",
];

/// Gets a certificate for [`NAMES`] from the ACME directory at a URL, with updates to a DNS server. Returns its file.
type AcmeClient = fn(&Scratch, &str, SocketAddr) -> PathBuf;

#[rstest]
#[case::lego(with_lego)]
#[case::certbot(with_certbot)]
fn pebble_issues_a_certificate_for_generated_and_wildcard_names(#[case] client: AcmeClient) {
    let site = Site::new(&["{apex: example.com, update: [{key: acme, names: ['_acme-challenge.*'], types: [TXT]}]}"]);
    let program = site.start();
    let (scratch, address, server) = (Scratch::new(), free_address(), program.server.to_string());
    let (certificate, key) = certify_for(&scratch.path(""), &format!("IP:{}", address.ip()));
    let settings = json!({"pebble": {"listenAddress": address, "certificate": certificate, "privateKey": key}});
    fs::write(scratch.path("pebble.json"), settings.to_string()).expect("settings");
    let mut pebble = tool("pebble");
    pebble.args(["-config", text(&scratch.path("pebble.json")), "-dnsserver", &server]);
    pebble.env_clear().envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
    let _pebble = start_server(&mut pebble, &scratch.path("pebble.log"), address);

    let issued = client(&scratch, &format!("https://{address}/dir"), program.server);
    let shown = finish(tool("openssl").args(["x509", "-noout", "-ext", "subjectAltName", "-in", text(&issued)]));
    for name in NAMES {
        assert!(shown.stdout.contains(&format!("DNS:{name}")), "{}", shown.summary());
    }
    let zone = transfer(program.server, APEX, "AXFR");
    assert!(zone.len() > 10 && !zone.concat().contains("_acme-challenge"), "{zone:#?}");
}

fn with_lego(scratch: &Scratch, url: &str, server: SocketAddr) -> PathBuf {
    let (certificate, server) = (scratch.path("tls.crt"), server.to_string());
    let mut lego = tool("lego");
    lego.env_clear().envs([
        ("LEGO_CA_CERTIFICATES", text(&certificate)),
        ("RFC2136_NAMESERVER", &server),
        ("RFC2136_TSIG_ALGORITHM", "hmac-sha256."),
        ("RFC2136_TSIG_KEY", "acme"),
        ("RFC2136_TSIG_SECRET", SECRET),
        ("RFC2136_POLLING_INTERVAL", "0"),
        ("RFC2136_SEQUENCE_INTERVAL", "0"),
    ]);
    lego.args(["--server", url, "--path", text(&scratch.path("lego"))]);
    lego.args(["--accept-tos", "--email", "admin@example.com", "--dns", "rfc2136"]);
    // Without these, lego asks the resolvers of the system, and the name servers of the zone on port 53.
    lego.args(["--dns.resolvers", &server, "--dns.disable-cp"]);
    external_dns::finish(lego.args(NAMES.map(|name| format!("--domains={name}"))).arg("run")).expect_success();
    scratch.path("lego/certificates/web.example.com.crt")
}

/// Uses the key settings of the manual.
fn with_certbot(scratch: &Scratch, url: &str, server: SocketAddr) -> PathBuf {
    let page = fs::read_to_string(repository().join("docs/guides/dynamic-updates.md")).expect("the guide");
    let key = page.lines().filter(|line| line.starts_with("dns_rfc2136_") && !line.contains("_server"));
    let key = key.collect::<Vec<_>>().join("\n").replace("CONTENT-OF-acme.secret", SECRET);
    let (credentials, directory) = (scratch.path("credentials.ini"), scratch.path("certbot"));
    let content = format!("dns_rfc2136_server = {}\ndns_rfc2136_port = {}\n{key}\n", server.ip(), server.port());
    fs::write(&credentials, content).expect("credentials");
    let mut certbot = tool("certbot");
    certbot.env_clear().env("PATH", "/usr/bin:/bin").env("REQUESTS_CA_BUNDLE", scratch.path("tls.crt"));
    // Without --server, certbot contacts Let's Encrypt.
    certbot.args(["certonly", "--server", url, "-n", "--agree-tos", "--register-unsafely-without-email"]);
    certbot.args(["config", "work", "logs"].map(|kind| format!("--{kind}-dir={}", text(&directory))));
    certbot.args(["--dns-rfc2136", "--dns-rfc2136-credentials", text(&credentials)]);
    external_dns::finish(certbot.args(["--dns-rfc2136-propagation-seconds=0", "-d", &NAMES.join(",")]))
        .expect_success();
    directory.join("live/web.example.com/cert.pem")
}
