//! Settings of the server: listeners, keys, transfers, cookies and the rest of `serve`.

use std::net::{IpAddr, SocketAddr};

use mcdns_serve::{COOKIE_SECRET, DnstapOutput, RateLimit, Service, TransferLimits};
use rstest::rstest;

use super::*;

/// 32 octets of 0, as base64.
const SECRET: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

const FILES: [(&str, &str); 9] = [
    ("c.pem", "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n"),
    ("k.pem", "-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----\n"),
    ("plain.secret", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n"),
    ("bind.key", "key \"of-bind\" {\n\talgorithm hmac-sha512;\n\tsecret \"aHVzaA==\";\n};\n"),
    ("wild.key", "key \"a..b\" {\n\talgorithm hmac-sha256;\n\tsecret \"aHVzaA==\";\n};\n"),
    ("bad.key", "key \"bad\" {\n\talgorithm hmac-sha256;\n\tsecret \"hush\";\n"),
    ("cookies", "# the new one\ne5e973e5a6b2a43f48e7dc849e37bfcf\n445536bcd2513298075a5d379663c962\n"),
    ("three", "e5e973e5a6b2a43f48e7dc849e37bfcf\n445536bcd2513298075a5d379663c962\n445536bcd2513298075a5d379663c962\n"),
    ("empty", ""),
];

fn accepted(text: &str) -> Settings {
    with_variables(text, &[]).unwrap_or_else(|error| panic!("{text}\n{error}"))
}

fn with_variables(text: &str, environment: &[(&str, &str)]) -> Result<Settings, String> {
    resolve_with_files(&FILES, &format!("version: 1\n{text}"), environment, &Flags::default())
}

pub(super) fn refused(text: &str) -> String {
    with_variables(text, &[]).expect_err(text)
}

fn name(text: &str) -> OwnerName {
    text.parse().expect("a name")
}

fn address(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

/// The value that `mcdns settings` prints for a key.
fn row(settings: &Settings, path: &str) -> String {
    let table = settings.describe();
    let line = table.lines().find(|line| line.split_whitespace().next() == Some(path));
    let line = line.unwrap_or_else(|| panic!("no {path} in\n{table}"));
    line[path.len()..].trim_start().split("  ").next().unwrap_or_default().to_owned()
}

#[test]
fn each_transport_gets_its_listener() {
    let settings = accepted(
        "serve:
  listen:
    - 127.0.0.1:5300
    - {address: '[::1]:853', transports: [doq, dot], certificate: @/c.pem, key: @/k.pem, idleTimeout: 20s}
    - {address: 127.0.0.1:443, transports: [doh], certificate: @/c.pem, key: @/k.pem, path: /q}
    - {address: 127.0.0.1:444, transports: doh, certificate: @/c.pem, key: @/k.pem}
",
    );
    let services: Vec<_> = settings
        .listeners()
        .iter()
        .map(|listener| match &listener.service {
            Service::Plain => format!("{} plain", listener.address),
            Service::Tls(_) => format!("{} dot", listener.address),
            Service::Https { path, .. } => format!("{} doh {path}", listener.address),
            Service::Quic(_) => format!("{} doq", listener.address),
        })
        .collect();
    assert_eq!(
        services,
        [
            "127.0.0.1:5300 plain",
            "[::1]:853 dot",
            "[::1]:853 doq",
            "127.0.0.1:443 doh /q",
            "127.0.0.1:444 doh /dns-query"
        ]
    );
    let idle: Vec<_> = settings.listeners().iter().map(|listener| listener.options.idle.as_secs()).collect();
    assert_eq!(idle, [10, 20, 20, 10, 10]);
    let shown = settings.describe();
    assert!(shown.contains("127.0.0.1:5300, [::1]:853 (dot, doq; certificate "), "{shown}");
    assert!(shown.contains("; idle 20s), 127.0.0.1:443 (doh /q; "), "{shown}");
    assert_eq!(settings.advertised(), [address("127.0.0.1"), address("::1")]);
}

#[test]
fn every_option_of_a_listener_is_read() {
    let settings = accepted(
        "serve:
  listen:
    - {address: 127.0.0.1:5300, payload: 1400, transfers: false, rateLimit: off, connections: 50,
       connectionsPerClient: 5, idleTimeout: 5s, lifetime: 10m}
    - {address: 127.0.0.1:5301, connections: 70, idleTimeout: 90m}
",
    );
    let listeners = settings.listeners();
    let options = &listeners[0].options;
    assert_eq!((options.udp_payload, options.transfers, options.rate_limit), (1400, false, false));
    assert_eq!((options.connections, options.connections_per_client), (50, 5));
    assert_eq!((options.idle.as_secs(), options.lifetime.as_secs()), (5, 600));
    let options = &listeners[1].options;
    assert_eq!((options.connections, options.connections_per_client), (70, 70), "capped by the total");
    assert_eq!(options.lifetime, options.idle, "the lifetime is at least the idle timeout");
    let shown = "127.0.0.1:5300 (payload 1400; no transfers; no rate limit; connections 50; 5 per client; idle 5s; lifetime 10m)";
    assert!(settings.describe().contains(shown), "{}", settings.describe());
}

#[test]
fn keys_are_read_inline_or_from_files_and_never_shown() {
    let settings = accepted(&format!(
        "serve:
  keys:
    - {{name: Inline, algorithm: HMAC-SHA256, secret: {SECRET}}}
    - {{name: in-a-file, secretFile: @/plain.secret}}
    - {{secretFile: @/bind.key}}
"
    ));
    let names: Vec<_> = settings.keys.iter().map(|key| key.name().to_string()).collect();
    assert_eq!(names, ["inline", "in-a-file", "of-bind"]);
    let ring = settings.policy().keys;
    assert!(ring.find(&name("of-bind")).is_some() && ring.find(&name("other")).is_none());
    assert_eq!(row(&settings, "serve.keys[0].secret"), "(hidden)");
    assert_eq!(row(&settings, "serve.keys[1].algorithm"), "hmac-sha256");
    assert_eq!(row(&settings, "serve.keys[2].name"), "of-bind");
    assert_eq!(row(&settings, "serve.keys[2].algorithm"), "hmac-sha512");
    let everything = format!("{}{settings:?}", settings.describe());
    assert!(!everything.contains("AAAA") && !everything.contains("aHVzaA"), "{everything}");
    // The secret in `bind.key` has 4 octets instead of the recommended 64.
    let warnings: Vec<_> = settings.warnings.iter().map(ToString::to_string).collect();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(
        warnings[0].contains(
            "settings.yaml:6:20: warning[short-secret]: serve.keys[2].secretFile: the secret of `of-bind` has 4 octets"
        ),
        "{warnings:?}"
    );
}

#[test]
fn transfers_are_limited_to_loopback_by_default() {
    let policy = accepted("serve: {zones: [{apex: example.com}]}\n").policy();
    for apex in ["example.com", "example.net"] {
        let zone = policy.zone(&name(apex));
        for (from, allowed) in [("127.0.0.1", true), ("127.255.0.1", true), ("::1", true), ("192.0.2.1", false)] {
            assert_eq!(zone.transfer.allows(address(from), None), allowed, "{apex} {from}");
        }
        assert!(zone.transfer.is_local_only);
        assert!(zone.notify.is_empty());
    }
}

#[test]
fn written_loopback_networks_may_transfer_at_any_address() {
    let policy = accepted("serve: {transfer: {allow: [127.0.0.0/8, '::1']}}\n").policy();
    let access = &policy.zone(&name("example.com")).transfer;
    assert!(access.allows(address("127.0.0.6"), None));
    assert!(!access.is_local_only);
}

#[rstest]
#[case("{allow: [192.0.2.0/24]}", "inside no key: yes; inside a: yes; outside a: no; outside no key: no")]
#[case("{keys: [a]}", "inside no key: no; inside a: yes; outside a: yes; outside no key: no")]
#[case("{allow: 192.0.2.0/24, keys: a}", "inside no key: no; inside a: yes; outside a: no; outside no key: no")]
#[case("{allow: [192.0.2.0/24], keys: [b]}", "inside no key: no; inside a: no; outside a: no; outside no key: no")]
#[case("{allow: []}", "inside no key: no; inside a: no; outside a: no; outside no key: no")]
#[case(
    "{rules: [{allow: [192.0.2.0/24]}, {keys: [a]}]}",
    "inside no key: yes; inside a: yes; outside a: yes; outside no key: no"
)]
fn transfer_access_depends_on_address_key_or_both(#[case] transfer: &str, #[case] expected: &str) {
    let keys = format!("keys: [{{name: a, secret: {SECRET}}}, {{name: b, secret: {SECRET}}}]");
    for text in [
        format!("serve: {{{keys}, zones: [{{apex: example.com, transfer: {transfer}}}]}}\n"),
        format!("serve: {{{keys}, transfer: {transfer}}}\n"),
        format!(
            "serve: {{{keys}, transfer: {transfer}, zones: [{{apex: example.com, transfer: {{notify: ['::1']}}}}]}}\n"
        ),
    ] {
        let policy = accepted(&text).policy();
        let zone = policy.zone(&name("example.com"));
        let key = name("a");
        let allows = |from: &str, key| if zone.transfer.allows(address(from), key) { "yes" } else { "no" };
        let found = format!(
            "inside no key: {}; inside a: {}; outside a: {}; outside no key: {}",
            allows("192.0.2.1", None),
            allows("192.0.2.1", Some(&key)),
            allows("198.51.100.1", Some(&key)),
            allows("198.51.100.1", None),
        );
        assert_eq!(found, expected, "{text}");
    }
}

#[test]
fn secondaries_are_notified_with_an_optional_key() {
    let settings = accepted(&format!(
        "serve:
  keys: [{{name: a, secret: {SECRET}}}]
  transfer: {{notify: [192.0.2.53]}}
  zones:
    - {{apex: example.com, transfer: {{notify: ['[2001:db8::53]:5300', {{address: 192.0.2.54, key: A.}}]}}}}
    - {{apex: example.net, transfer: {{notify: []}}}}
    - {{apex: example.org, transfer: {{keys: [a]}}}}
"
    ));
    let policy = settings.policy();
    let notified = |apex: &str| {
        let zone = policy.zone(&name(apex));
        let show = |secondary: &mcdns_serve::Secondary| match &secondary.key {
            Some(key) => format!("{} {key}", secondary.address),
            None => secondary.address.to_string(),
        };
        zone.notify.iter().map(show).collect::<Vec<_>>()
    };
    assert_eq!(notified("example.com"), ["[2001:db8::53]:5300", "192.0.2.54:53 a"]);
    assert!(notified("example.net").is_empty());
    assert_eq!(notified("example.org"), ["192.0.2.53:53"]);
    assert_eq!(notified("other.example"), ["192.0.2.53:53"]);
    assert_eq!(row(&settings, "serve.zones[0].transfer.notify"), "[2001:db8::53]:5300, 192.0.2.54:53 (a)");
}

#[test]
fn the_notify_source_defaults_to_that_of_the_address_family() {
    let settings = accepted(
        "serve:
  transfer: {notify: [192.0.2.53, '2001:db8::53'], notifySource: [192.0.2.1, '2001:db8::1']}
  zones:
    - {apex: example.com, transfer: {notify: [192.0.2.54, {address: 192.0.2.55, source: 192.0.2.3}]}}
    - {apex: example.net, transfer: {notifySource: 192.0.2.2}}
    - {apex: example.org, transfer: {notifySource: [], notify: [192.0.2.54]}}
",
    );
    let policy = settings.policy();
    let notified = |apex: &str| {
        let show = |secondary: &mcdns_serve::Secondary| match secondary.source {
            Some(source) => format!("{} from {source}", secondary.address),
            None => secondary.address.to_string(),
        };
        policy.zone(&name(apex)).notify.iter().map(show).collect::<Vec<_>>().join(", ")
    };
    assert_eq!(notified("other.example"), "192.0.2.53:53 from 192.0.2.1, [2001:db8::53]:53 from 2001:db8::1");
    assert_eq!(notified("example.com"), "192.0.2.54:53 from 192.0.2.1, 192.0.2.55:53 from 192.0.2.3");
    assert_eq!(notified("example.net"), "192.0.2.53:53 from 192.0.2.2, [2001:db8::53]:53");
    assert_eq!(notified("example.org"), "192.0.2.54:53");
    assert_eq!(row(&settings, "serve.zones[0].transfer.notify"), "192.0.2.54:53, 192.0.2.55:53 from 192.0.2.3");
    assert_eq!(row(&settings, "serve.zones[1].transfer.notifySource"), "192.0.2.2");
    assert_eq!(row(&settings, "serve.transfer.notifySource"), "192.0.2.1, 2001:db8::1");
    let set = [("MCDNS_SERVE_TRANSFER_NOTIFY_SOURCE", "192.0.2.7"), ("MCDNS_SERVE_TRANSFER_NOTIFY", "192.0.2.53")];
    let policy = with_variables("", &set).expect("accepted").policy();
    assert_eq!(policy.other_zones.notify[0].source, Some(address("192.0.2.7")));
}

#[test]
fn transfer_limits_have_defaults_and_are_server_wide() {
    let default = TransferLimits::default();
    assert_eq!(accepted("").transfer_limits, default);
    let settings =
        accepted("serve: {transfer: {concurrent: 7, history: {changes: 0, zoneSize: 1MiB, memory: 2MiB}}}\n");
    let limits = TransferLimits { differences: 0, octets: 1 << 20, total_octets: 2 << 20, concurrent: 7 };
    assert_eq!(settings.transfer_limits, limits);
    assert_eq!(row(&settings, "serve.transfer.history.zoneSize"), "1MiB");
    let set = [("MCDNS_SERVE_TRANSFER_HISTORY_CHANGES", "5")];
    let limits = with_variables("", &set).expect("accepted").transfer_limits;
    assert_eq!(limits, TransferLimits { differences: 5, ..default });
    // The limits are server-wide, so a zone cannot set them.
    let refused = refused("serve: {zones: [{apex: example.com, transfer: {concurrent: 7}}]}\n");
    assert!(refused.contains("serve.zones[0].transfer.concurrent"), "{refused}");
}

#[test]
fn macs_are_truncated_only_if_a_size_is_set() {
    let keys = |more: &str| accepted(&format!("serve: {{keys: [{{name: a, secret: {SECRET}{more}}}]}}\n")).keys;
    let full = &keys("")[0];
    let truncated = full.clone().with_mac_length(16).expect("a good length");
    assert_eq!(keys(", macSize: 32"), std::slice::from_ref(full));
    assert_eq!(keys(", macSize: 16"), [truncated]);
}

#[test]
fn server_identification_is_off_by_default() {
    let policy = accepted("").policy();
    assert!(policy.nsid.is_none() && policy.version.is_none() && policy.identity.is_none());
    assert!(policy.rate_limit.is_none());
    let settings =
        accepted("serve: {nsid: ns1.example, version: mcdns, identity: ns1, workers: 3, user: 'mcdns:dns'}\n");
    let policy = settings.policy();
    assert_eq!(policy.nsid.as_deref(), Some(&b"ns1.example"[..]));
    assert_eq!((policy.version.as_deref(), policy.identity.as_deref()), (Some("mcdns"), Some("ns1")));
    assert_eq!(settings.server.workers.value, Some(3));
    let user = settings.server.user.value.as_ref().expect("a user");
    assert_eq!((user.user.as_str(), user.group.as_deref()), ("mcdns", Some("dns")));
    let settings =
        with_variables("", &[("MCDNS_SERVE_NSID", "0x00ff"), ("MCDNS_SERVE_WORKERS", "2")]).expect("accepted");
    assert_eq!(settings.policy().nsid.as_deref(), Some(&[0, 255][..]));
    assert_eq!(row(&settings, "serve.nsid"), "0x00ff");
    assert_eq!(row(&settings, "serve.workers"), "2");
}

#[rstest]
#[case("{}", false)]
#[case("{rateLimit: {responsesPerSecond: 0, slip: 1}}", false)]
#[case("{rateLimit: {responsesPerSecond: 200}}", true)]
#[case("{cookies: {secret: 'e5e973e5a6b2a43f48e7dc849e37bfcf'}}", true)]
#[case("{cookies: {secretFile: @/cookies}}", true)]
#[case("{cookies: {enabled: true}}", true)]
#[case("{cookies: {enabled: false}, rateLimit: {responsesPerSecond: 200}}", false)]
fn cookies_are_on_by_default_only_with_rate_limiting_or_a_secret(#[case] serve: &str, #[case] expected: bool) {
    assert_eq!(accepted(&format!("serve: {serve}\n")).policy().cookies.is_some(), expected);
}

#[test]
fn installed_settings_with_hidden_secrets_are_read() {
    let text = "version: 1\nserve:\n  cookies: {secret: (hidden)}\n  keys: [{name: a, secret: (hidden)}]\n  \
                transfer: {keys: [a]}\n";
    let settings = crate::Settings::installed(text, "settings.yaml", []).expect("settings");
    assert_eq!(row(&settings, "serve.cookies.enabled"), "true");
    assert_eq!(row(&settings, "serve.transfer.keys"), "a");
    assert!(crate::installed_site(text, "settings.yaml").is_ok());
    assert!(crate::discovery_options_in(text, "settings.yaml").is_ok());
}

#[test]
fn cookies_use_a_random_or_a_configured_secret() {
    let enabled = "serve: {cookies: {enabled: true}}\n";
    let random = accepted(enabled).policy().cookies.expect("cookies");
    assert_eq!(accepted(enabled).policy().cookies, Some(random.clone()), "a reload keeps it");
    assert_ne!(random.current, [0; COOKIE_SECRET]);

    let one = "serve: {cookies: {secret: 'e5e973e5a6b2a43f48e7dc849e37bfcf'}}\n";
    let shared = accepted(one).policy().cookies.expect("cookies");
    assert_eq!((shared.current[0], shared.other), (0xe5, None));
    let two = "serve: {cookies: {secret: 'e5e973e5a6b2a43f48e7dc849e37bfcf', otherSecret: '445536bcd2513298075a5d379663c962'}}\n";
    let written = accepted(two).policy().cookies.expect("cookies");
    assert_eq!(written.other.map(|other| other[0]), Some(0x44));
    let settings = accepted("serve: {cookies: {secretFile: @/cookies}}\n");
    assert_eq!(settings.policy().cookies, Some(written));
    let settings = accepted(two);
    let everything = format!("{}{settings:?}", settings.describe());
    assert!(!everything.contains("e5e973") && !everything.contains("229, 233"), "{everything}");
    assert_eq!(row(&settings, "serve.cookies.otherSecret"), "(hidden)");
}

#[test]
fn a_rate_limit_has_the_defaults_of_nsd_and_bind() {
    let limit = accepted("serve: {rateLimit: {responsesPerSecond: 200}}\n").policy().rate_limit;
    let expected = RateLimit { responses_per_second: 200, slip: 2, ipv4_prefix: 24, ipv6_prefix: 56 };
    assert_eq!(limit, Some(expected));
    let all = "serve: {rateLimit: {responsesPerSecond: 5, slip: 0, ipv4Prefix: 32, ipv6Prefix: 64}}\n";
    let expected = RateLimit { responses_per_second: 5, slip: 0, ipv4_prefix: 32, ipv6_prefix: 64 };
    assert_eq!(accepted(all).policy().rate_limit, Some(expected));
}

#[test]
fn query_logs_have_an_output_and_a_sampling_rate() {
    let text =
        "serve: {queryLog: {file: @/queries.log, sample: 100}, dnstap: {socket: @/dnstap.sock}, handover: @/h.sock}\n";
    let settings = accepted(text);
    let log = settings.server.query_log.value.as_ref().expect("a log");
    assert!(log.file.as_ref().is_some_and(|file| file.ends_with("queries.log")) && log.sample.get() == 100);
    let log = accepted("serve: {queryLog: {file: log, format: json}}\n").server.query_log.value.expect("a log");
    assert_eq!((log.file, log.format), (None, LineFormat::Json));
    let dnstap = settings.server.dnstap.value.as_ref().expect("dnstap");
    assert!(matches!(&dnstap.output, DnstapOutput::Socket(path) if path.ends_with("dnstap.sock")));
    assert_eq!((dnstap.sample.get(), dnstap.queries), (1, false));
    let both = refused("serve: {dnstap: {socket: @/a, file: @/b}}\n");
    assert!(both.contains("serve.dnstap.file: cannot be combined with a socket"), "{both}");
    assert!(settings.server.handover.value.as_ref().is_some_and(|path| path.ends_with("h.sock")));
}

#[test]
fn a_reload_uses_the_same_file_environment_and_flags() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("settings.yaml");
    let write = |text: &str| fs::write(&file, format!("version: 1\n{text}")).expect("written");
    write("serve: {nsid: one, listen: [127.0.0.1:1]}\n");
    let environment = [(OsString::from("MCDNS_LOG_LEVEL"), OsString::from("debug"))];
    let flags = Flags { admin: Some(SocketAddr::from(([127, 0, 0, 1], 9))), ..Flags::default() };
    let running = Settings::resolve(Some(&file), environment, &flags).expect("accepted");

    write("serve: {nsid: two, listen: [127.0.0.1:2], workers: 7}\nadmin: {listen: 127.0.0.1:8}\n");
    let mut again = running.again().expect("accepted");
    assert_eq!(again.log_level.value, "debug", "the variable still holds");
    assert_eq!(again.admin.value.port(), 9, "the flag still wins");
    assert_eq!(again.server.nsid.value.as_deref(), Some(&b"two"[..]));
    let waiting: Vec<_> = again.keep_fixed(&running).into_iter().map(|fixed| fixed.path).collect();
    assert_eq!(waiting, ["serve.listen", "serve.workers"]);
    assert_eq!(again.listen, running.listen, "listeners need a restart");
    assert!(again.keep_fixed(&running).is_empty());

    // The Kubernetes watches are opened with these settings, so they need a restart too.
    write(
        "sources: {kubernetes: {systemNamespace: other}}\ndnsEndpoints: {groups: [externaldns.k8s.io], read: [externaldns.k8s.io]}\n",
    );
    let mut again = running.again().expect("accepted");
    let waiting: Vec<_> = again.keep_fixed(&running).into_iter().map(|fixed| fixed.path).collect();
    let namespace = "sources.kubernetes.systemNamespace";
    assert_eq!(waiting, [namespace, "serve.listen", "dnsEndpoints.groups", "dnsEndpoints.read"]);
    assert_eq!(again.system_namespace.value, "kube-federation-system");

    write("serve: {nsid: ''}\n");
    assert!(running.again().is_err());
}
