//! Tests of defaults, precedence, error messages and the table of settings, and helpers for the other tests.

mod discovery;
mod inputs;
mod json_schema;
mod publish;
mod server;
mod server_errors;
mod units;
mod zones;

use super::*;

/// A settings file that uses all the basic sections.
const FULL: &str = "\
version: 1
stateDir: /var/lib/mcdns
sources:
  directory: deploy/demo/two-regions
  hosts: deploy/demo/hosts
  kubernetes:
    systemNamespace: federation
    health: {grace: 5m}
serve:
  advertise: [192.0.2.1, '2001:db8::1']
  listen:
    - {address: 127.0.0.1:5300, transports: [udp, tcp]}
    - {address: '[::1]:5301', transports: [tcp, udp]}
    - 127.0.0.1:5302
  zones:
    - apex: example.com
      file: zones/examples/example.com.zone
      nameServers: [{name: ns1.example.com, addresses: [192.0.2.1, '2001:db8::1']}, {name: ns.example.net}]
      soa: {contact: admin.example.com, refresh: 1h, retry: 300, expire: 86400, negativeTtl: 60}
    - apex: example.net
memberSelector:
  matchLabels: {kubefed.io/managed: true}
  matchExpressions:
    - {key: tier, operator: In, values: [public, shared]}
    - {key: hidden, operator: DoesNotExist}
emptyLevels: omit
statusEntries: withTargets
dnsEndpoints: {groups: [multiclusterdns.kubefed.io, externaldns.k8s.io]}
admin: {listen: 127.0.0.1:9090}
history: {changes: 500, memory: 1MiB, disk: 4MiB}
log: {format: json, level: debug}
";

/// Resolves a file with this content, which errors call `settings.yaml`.
fn resolve(text: &str, environment: &[(&str, &str)], flags: &Flags) -> Result<Settings, String> {
    resolve_with_files(&[], text, environment, flags)
}

/// Like `resolve`, with extra files in the same directory. The text refers to them as `@/NAME`.
pub(super) fn resolve_with_files(
    files: &[(&str, &str)],
    text: &str,
    environment: &[(&str, &str)],
    flags: &Flags,
) -> Result<Settings, String> {
    let directory = tempfile::tempdir().expect("a directory");
    let directory_path = directory.path().display().to_string();
    for (name, content) in files {
        fs::write(directory.path().join(name), content).expect("written");
    }
    let path = directory.path().join("settings.yaml");
    fs::write(&path, text.replace("@/", &format!("{directory_path}/"))).expect("written");
    let environment = environment.iter().map(|(name, value)| (OsString::from(name), OsString::from(value)));
    Settings::resolve(Some(&path), environment, flags).map_err(|error| {
        error.to_string().replace(&path.display().to_string(), "settings.yaml").replace(&directory_path, "@")
    })
}

pub(super) fn plain(text: &str) -> Result<Settings, String> {
    resolve(text, &[], &Flags::default())
}

fn accepted(text: &str) -> Settings {
    plain(text).expect("settings")
}

pub(super) fn refused(text: &str) -> String {
    plain(text).expect_err("refused")
}

#[test]
fn empty_settings_have_the_defaults() {
    let settings = Settings::resolve(None, [], &Flags::default()).expect("defaults");
    assert_eq!(
        settings.describe(),
        "\
stateDir                                    -                           default
sources.directory                           -                           default
sources.hosts                               -                           default
sources.kubernetes.systemNamespace          kube-federation-system      default
sources.kubernetes.health.grace             1m                          default
sources.kubernetes.enabled                  -                           default
sources.kubernetes.kubeconfig               -                           default
sources.kubernetes.context                  -                           default
sources.kubernetes.hostOnly                 false                       default
sources.kubernetes.health.mode              auto                        default
sources.kubernetes.health.period            10s                         default
sources.kubernetes.health.timeout           3s                          default
sources.kubernetes.health.failureThreshold  3                           default
sources.kubernetes.health.successThreshold  1                           default
sources.kubernetes.lease.name               mcdns                       default
sources.kubernetes.lease.identity           -                           default
sources.kubernetes.lease.duration           15s                         default
sources.kubernetes.writesPerSecond          50                          default
sources.skydns.endpoints                    -                           default
sources.skydns.zones                        -                           default
sources.skydns.prefix                       /skydns                     default
sources.skydns.minLeaseTtl                  30s                         default
sources.skydns.maxLeaseTtl                  1d                          default
sources.skydns.username                     -                           default
sources.skydns.passwordFile                 -                           default
sources.skydns.ca                           -                           default
sources.skydns.certificate                  -                           default
sources.skydns.key                          -                           default
sources.discovery.domain                    -                           default
sources.discovery.from                      -                           default
sources.discovery.selector                  everything                  default
sources.clusterSet.zone                     clusterset.local            default
sources.clusterSet.cluster                  -                           default
sources.karmada.kubeconfig                  -                           default
sources.karmada.members                     auto                        default
sources.argocd.namespace                    argocd                      default
sources.eks.servers                         *.eks.amazonaws.com         default
sources.eks.roles                           -                           default
serve.advertise                             -                           default
serve.listen                                127.0.0.1:5300              default
serve.nsid                                  -                           default
serve.version                               -                           default
serve.identity                              -                           default
serve.rateLimit.responsesPerSecond          0                           default
serve.rateLimit.slip                        2                           default
serve.rateLimit.ipv4Prefix                  24                          default
serve.rateLimit.ipv6Prefix                  56                          default
serve.cookies.secret                        -                           default
serve.cookies.otherSecret                   -                           default
serve.cookies.secretFile                    -                           default
serve.cookies.enabled                       false                       default
serve.queryLog.file                         -                           default
serve.queryLog.format                       text                        default
serve.queryLog.sample                       1                           default
serve.dnstap.socket                         -                           default
serve.dnstap.file                           -                           default
serve.dnstap.sample                         1                           default
serve.dnstap.queries                        false                       default
serve.user                                  -                           default
serve.handover                              -                           default
serve.workers                               -                           default
serve.rotateAddresses                       true                        default
serve.lameDuck                              -                           default
serve.transfer.keys                         -                           default
serve.transfer.allow                        127.0.0.0/8, ::1            default
serve.transfer.notify                       -                           default
serve.transfer.notifySource                 -                           default
serve.transfer.concurrent                   64                          default
serve.transfer.history.changes              1000                        default
serve.transfer.history.zoneSize             4MiB                        default
serve.transfer.history.memory               64MiB                       default
webhook.listen                              127.0.0.1:8889              default
webhook.zones                               -                           default
webhook.emptying                            hold                        default
memberSelector                              kubefed.io/managed=true     default
emptyLevels                                 climb                       default
statusEntries                               all                         default
allowLoopbackTargets                        false                       default
clients.geoipDatabase                       -                           default
probes.defaultCheck                         true                        default
probes.allowedNetworks                      -                           default
probes.allowedPorts                         -                           default
probes.vantagePoint                         -                           default
probes.peers                                -                           default
probes.listen                               -                           default
probes.tokenFile                            -                           default
probes.certificate                          -                           default
probes.key                                  -                           default
probes.ca                                   -                           default
selfCheck.interval                          3m                          default
selfCheck.resolver                          -                           default
selfCheck.service                           -                           default
deletionGuard.minObjects                    10                          default
deletionGuard.percent                       80                          default
deletionGuard.settle                        1s                          default
deletionGuard.window                        10s                         default
deletionGuard.publishedPercent              30                          default
dnsEndpoints.groups                         multiclusterdns.kubefed.io  default
dnsEndpoints.read                           -                           default
dnsEndpoints.view                           -                           default
sources.discovery.annotationPrefix          -                           default
sources.discovery.ttl                       -                           default
admin.listen                                127.0.0.1:8080              default
admin.authenticate                          actions                     default
admin.trustLoopback                         true                        default
admin.tokenFile                             -                           default
admin.certificate                           -                           default
admin.key                                   -                           default
admin.clientTokenFile                       -                           default
admin.clientCa                              -                           default
history.changes                             10000                       default
history.memory                              8MiB                        default
history.disk                                16MiB                       default
log.format                                  text                        default
log.level                                   info                        default
tracing.endpoint                            -                           default
tracing.ca                                  -                           default
tracing.sample                              1                           default
site.name                                   -                           default
site.role                                   server                      default
site.join                                   false                       default
site.copies                                 newest                      default
"
    );
    assert_eq!(settings.advertised(), ["127.0.0.1".parse::<IpAddr>().expect("an address")]);
}

#[test]
fn every_key_of_this_version_is_read() {
    let settings = plain(FULL).expect("good settings");
    let table = settings.describe().replace("settings.yaml", "");
    let lines: Vec<Vec<&str>> =
        table.lines().map(|line| line.split("  ").filter(|cell| !cell.is_empty()).collect()).collect();
    let value = |path: &str| lines.iter().find(|cells| cells[0] == path).map_or("", |cells| cells[1].trim());
    for (path, expected) in [
        ("stateDir", "/var/lib/mcdns"),
        ("sources.directory", "deploy/demo/two-regions"),
        ("sources.hosts", "deploy/demo/hosts"),
        ("sources.kubernetes.systemNamespace", "federation"),
        ("sources.kubernetes.health.grace", "5m"),
        ("serve.advertise", "192.0.2.1, 2001:db8::1"),
        ("serve.listen", "127.0.0.1:5300, [::1]:5301, 127.0.0.1:5302"),
        ("serve.zones[0].apex", "example.com"),
        ("serve.zones[0].nameServers", "ns1.example.com (192.0.2.1 2001:db8::1), ns.example.net"),
        ("serve.zones[0].soa.refresh", "3600"),
        ("serve.zones[1].apex", "example.net"),
        ("memberSelector", "kubefed.io/managed=true, tier in (public,shared), !hidden"),
        ("emptyLevels", "omit"),
        ("statusEntries", "withTargets"),
        ("dnsEndpoints.groups", "multiclusterdns.kubefed.io, externaldns.k8s.io"),
        ("admin.listen", "127.0.0.1:9090"),
        ("history.disk", "4MiB"),
        ("log.format", "json"),
        ("log.level", "debug"),
    ] {
        assert_eq!(value(path), expected, "{path} in\n{table}");
    }
    let zone = settings.zone(&"example.com".parse().expect("a name"));
    let soa = &zone.soa;
    let timers = [soa.refresh, soa.retry, soa.expire, soa.negative_ttl];
    assert_eq!(timers, [3600, 300, 86_400, 60].map(Some));
    assert_eq!(soa.contact, Some("admin.example.com".parse().expect("a name")));
    let other: OwnerName = "other.example".parse().expect("a name");
    assert_eq!(settings.zone(&other), ZoneSettings::new(other));
    assert_eq!(settings.grace.value, Duration::from_mins(5));
    assert_eq!(settings.history.value, HistoryLimits { changes: 500, memory: 1 << 20, disk: 4 << 20 });
}

#[test]
fn flags_win_over_variables_over_the_file_over_defaults() {
    let file = "version: 1\nstateDir: /file\nadmin: {listen: 127.0.0.1:1}\nserve:\n  listen: [127.0.0.1:2]\n";
    let environment = [
        ("MCDNS_STATE_DIR", "/variable"),
        ("MCDNS_ADMIN_LISTEN", "127.0.0.1:3"),
        ("MCDNS_SERVE_LISTEN", "127.0.0.1:4, 127.0.0.1:5"),
        ("MCDNS_LOG_LEVEL", ""),
        ("PATH", "/bin"),
    ];
    let flags = Flags { state_dir: Some("/flag".into()), ..Flags::default() };
    let settings = resolve(file, &environment, &flags).expect("good settings");
    assert_eq!(settings.state_dir.value.as_deref(), Some(Path::new("/flag")));
    assert_eq!(settings.state_dir.origin.to_string(), "flag --state-dir");
    assert_eq!(settings.admin.value.port(), 3);
    assert_eq!(settings.admin.origin.to_string(), "environment variable MCDNS_ADMIN_LISTEN");
    assert_eq!(settings.listen.value.iter().map(|listener| listener.address.port()).collect::<Vec<_>>(), [4, 5]);
    assert_eq!(settings.log_level.origin, Origin::Default, "an empty variable is unset");

    let settings = plain(file).expect("good settings");
    assert!(matches!(&settings.admin.origin, Origin::File { line: 3, .. }), "{:?}", settings.admin.origin);
    assert!(matches!(&settings.listen.origin, Origin::File { line: 5, .. }), "{:?}", settings.listen.origin);
    let flags = Flags { listen: vec![SocketAddr::from(([0, 0, 0, 0], 53))], ..Flags::default() };
    let settings = resolve(file, &[], &flags).expect("good settings");
    assert_eq!(settings.listen.value, [Listener::plain(SocketAddr::from(([0, 0, 0, 0], 53)))]);
    assert!(settings.advertised().is_empty(), "a wildcard cannot be advertised");
}

#[test]
fn an_overridden_value_is_still_validated() {
    let flags = Flags { admin: Some(SocketAddr::from(([127, 0, 0, 1], 1))), ..Flags::default() };
    let error = resolve("version: 1\nadmin: {listen: here}\n", &[], &flags).expect_err("refused");
    assert!(
        error.starts_with("settings.yaml:2:17: error[refused-setting]: admin.listen: `here` is not an IP address"),
        "{error}"
    );
}

#[test]
fn each_error_has_a_location_and_help() {
    let rows = [
        (
            "stateDir: /x\n",
            "settings.yaml:1:1: error[refused-setting]: version: is missing\n  help: start the file with `version: 1`",
        ),
        (
            "version: 2\n",
            "settings.yaml:1:10: error[refused-setting]: version: version 2 of the settings is not supported\n  \
             help: this program reads `version: 1`",
        ),
        (
            "version: 1\nstatedir: /x\n",
            "settings.yaml:2:1: error[refused-setting]: statedir: is not a known setting\n  help: did you mean `stateDir`?",
        ),
        (
            "version: 1\nserve:\n  zones:\n    - apex: a.example\n      nameserver: []\n",
            "settings.yaml:5:7: error[refused-setting]: serve.zones[0].nameserver: is not a known setting\n  \
             help: did you mean `nameServers`?",
        ),
        (
            "version: 1\nadmin: {xyz: 1}\n",
            "settings.yaml:2:9: error[refused-setting]: admin.xyz: is not a known setting\n  help: known settings: listen, \
             authenticate, trustLoopback, tokenFile, certificate, key, clientTokenFile, clientCa",
        ),
        (
            "version: 1\nwebhook:\n  listen: 127.0.0.1:8889\n",
            "settings.yaml:3: error[refused-setting]: webhook.zones: is missing, but listen is set\n  \
             help: name the zones that external-dns writes into: zones: [example.net]",
        ),
        (
            "version: 1\nserve:\n  listen: [{address: 127.0.0.1}]\n",
            "settings.yaml:3:22: error[refused-setting]: serve.listen[0].address: `127.0.0.1` is not an IP address with a port\n  \
             help: write 127.0.0.1:PORT",
        ),
        (
            "version: 1\nserve:\n  listen: [{transports: [udp]}]\n",
            "settings.yaml:3:12: error[refused-setting]: serve.listen[0]: has no address\n  \
             help: write {address: 127.0.0.1:5300, transports: [udp, tcp]}",
        ),
        (
            "version: 1\nserve:\n  listen: [127.0.0.1:53, 127.0.0.1:53]\n",
            "settings.yaml:3: error[refused-setting]: serve.listen: 127.0.0.1:53 is listed twice\n  \
             help: name each address once",
        ),
        (
            "version: 1\nserve: {listen: []}\n",
            "settings.yaml:2: error[refused-setting]: serve.listen: is empty, so nothing would be answered\n  \
             help: name an address, or remove the setting",
        ),
        (
            "version: 1\nserve: {advertise: [0.0.0.0]}\n",
            "settings.yaml:2:21: error[refused-setting]: serve.advertise[0]: `0.0.0.0` is not an address that clients can \
             send queries to\n  help: write addresses of this server that its clients can reach",
        ),
        (
            "version: 1\nsources: {kubernetes: {health: {grace: 60}}}\n",
            "settings.yaml:2:40: error[refused-setting]: sources.kubernetes.health.grace: `60` is not a valid duration\n  \
             help: write whole numbers with units: 500ms, 60s, 5m, 1h30m, 7d",
        ),
        (
            "version: 1\nemptyLevels: climbs\n",
            "settings.yaml:2:14: error[refused-setting]: emptyLevels: `climbs` is not a known value\n  \
             help: did you mean climb? Known values are climb, omit",
        ),
        (
            "version: 1\nserve: {zones: [{file: x}]}\n",
            "settings.yaml:2:17: error[refused-setting]: serve.zones[0].apex: is missing\n  \
             help: write the name of the zone: apex: example.com",
        ),
        (
            "version: 1\nserve: {zones: [{apex: a.example}, {apex: A.example.}]}\n",
            "settings.yaml:2:36: error[refused-setting]: serve.zones[1].apex: `a.example` is listed twice\n  \
             help: keep one of them",
        ),
        (
            "version: 1\nserve: {zones: [{apex: a.example, soa: {contact: jo.doe@a.example}}]}\n",
            "settings.yaml:2:50: error[refused-setting]: serve.zones[0].soa.contact: `jo.doe@a.example` is a mail address\n  \
             help: write it as a name: jo\\.doe.a.example",
        ),
        (
            "version: 1\nserve: {zones: [{apex: a.example, soa: {refresh: -1}}]}\n",
            "settings.yaml:2:50: error[refused-setting]: serve.zones[0].soa.refresh: `-1` is not a valid number of seconds\n  \
             help: write 0 to 2147483647 seconds, as 3600 or with a unit: 1h",
        ),
        (
            "version: 1\nserve: [1]\n",
            "settings.yaml:2:8: error[refused-setting]: serve: is a list\n  \
             help: write a mapping with some of the keys advertise, listen, nsid, version, identity, cookies, rateLimit, \
             queryLog, dnstap, user, handover, lameDuck, workers, rotateAddresses, keys, transfer, zones, views",
        ),
        (
            "version: 1\nstateDir: {a: b}\n",
            "settings.yaml:2:11: error[refused-setting]: stateDir: is a mapping\n  help: write a single value",
        ),
        (
            "version: 1\nserve:\n  listen: [{address: 127.0.0.1:5300, transports: [udp]}]\n",
            "settings.yaml:3:50: error[refused-setting]: serve.listen[0].transports: must name both udp and tcp: a DNS \
             server has both (RFC 7766 section 5)\n  help: write [udp, tcp], or leave it out",
        ),
        (
            "version: 1\nmemberSelector: {matchExpressions: [{key: a, operator: In}]}\n",
            "settings.yaml:2:37: error[refused-setting]: memberSelector.matchExpressions[0]: has no values\n  \
             help: In and NotIn need at least one",
        ),
    ];
    for (text, expected) in rows {
        assert_eq!(refused(text), expected, "{text}");
    }
}

#[test]
fn the_webhook_needs_zones_and_warns_about_a_non_loopback_address() {
    let settings = accepted("version: 1\nwebhook: {listen: 127.0.0.1:8889, zones: [example.net, Example.ORG.]}\n");
    assert!(settings.webhook.is_on() && settings.warnings.is_empty());
    let zones: Vec<String> = settings.webhook.zones.value.iter().map(ToString::to_string).collect();
    assert_eq!(zones, ["example.net", "example.org"]);
    assert!(!accepted("version: 1\n").webhook.is_on());
    let settings = accepted("version: 1\nwebhook: {listen: 0.0.0.0:8889, zones: [example.net], emptying: allow}\n");
    assert!(settings.webhook.may_empty.value);
    assert!(
        settings.warnings[0].to_string().contains("whoever can reach it can change the zones"),
        "{:?}",
        settings.warnings
    );
    assert!(
        refused("version: 1\nwebhook: {listen: 127.0.0.1:8889}\n")
            .contains("webhook.zones: is missing, but listen is set")
    );
    assert!(refused("version: 1\nwebhook: {zones: [example.net], emptying: no}\n").contains("webhook.emptying"));
}

#[test]
fn scalars_keep_their_literal_text() {
    let settings = accepted(
        "version: 1\nserve: {version: 9.20, identity: 0012, nsid: 0x00ff, cookies: {enabled: No}, zones: [{apex: no}]}\n\
         memberSelector: {matchLabels: {release: 1.10, new: yes, quoted: '1.10'}}\n",
    );
    assert_eq!(settings.server.version.value.as_deref(), Some("9.20"));
    assert_eq!(settings.server.identity.value.as_deref(), Some("0012"));
    assert_eq!(settings.server.nsid.value.as_deref(), Some(&[0, 255][..]));
    assert!(!settings.server.cookies.value);
    assert_eq!(settings.zones[0].apex.to_string(), "no");
    assert!(settings.describe().contains(" release=1.10, new=yes, quoted=1.10 "), "{}", settings.describe());
    // An alias has the text of its anchor, and a byte order mark does not shift offsets.
    let settings = accepted("\u{feff}version: 1\nserve: {version: &same 9.20, identity: *same}\n");
    assert_eq!(settings.server.identity.value.as_deref(), Some("9.20"));
}

#[test]
fn endpoints_are_read_from_the_default_and_the_configured_groups() {
    let groups = |text: &str| accepted(text).endpoint_groups();
    assert_eq!(groups("version: 1\n"), ["multiclusterdns.kubefed.io"]);
    let both = ["multiclusterdns.kubefed.io", "externaldns.k8s.io"];
    assert_eq!(groups("version: 1\ndnsEndpoints: {groups: [externaldns.k8s.io]}\n"), both);
    assert_eq!(groups("version: 1\ndnsEndpoints: {read: [externaldns.k8s.io]}\n"), both);
}

#[test]
fn endpoint_groups_must_be_known_and_may_be_empty() {
    let error_for = |text: &str| refused(&format!("version: 1\ndnsEndpoints: {text}\n"));
    for key in ["groups", "read"] {
        let error = error_for(&format!("{{{key}: [externaldns.k8s.oi]}}"));
        assert!(
            error.contains("`externaldns.k8s.oi` ") && error.contains("did you mean externaldns.k8s.io?"),
            "{error}"
        );
        assert_eq!(error.lines().count(), 2, "{error}");
    }
    let none = accepted("version: 1\ndnsEndpoints: {groups: []}\n");
    assert!(none.dns_endpoint_groups.value.is_empty());
    assert_eq!(none.endpoint_groups(), ["multiclusterdns.kubefed.io"], "third-party DNSEndpoints are still read");
    assert_eq!(accepted("version: 1\ndnsEndpoints:\n  groups:\n").dns_endpoint_groups.value.len(), 1);
}

#[test]
fn the_write_rate_has_a_minimum() {
    let text = |rate: u32| format!("version: 1\nsources: {{kubernetes: {{writesPerSecond: {rate}}}}}\n");
    assert_eq!(accepted(&text(10)).kubernetes.writes_per_second.value, 10);
    assert!(refused(&text(9)).contains("sources.kubernetes.writesPerSecond: `9` is too low"));
}

#[test]
fn errors_in_variables_name_the_variable() {
    let resolve = |name: &str, value: &str| {
        Settings::resolve(None, [(name.into(), value.into())], &Flags::default()).map_err(|error| error.to_string())
    };
    assert_eq!(
        resolve("MCDNS_ADMIN_LISTEN", "8080").expect_err("refused"),
        "error[refused-setting]: environment variable MCDNS_ADMIN_LISTEN: `8080` is not an IP address with a port\n  \
         help: write 0.0.0.0:8080 for every IPv4 address, [::]:8080 for every address, 127.0.0.1:8080 for this machine only"
    );
    assert_eq!(
        resolve("MCDNS_STATEDIR", "/x").expect_err("refused"),
        "error[refused-setting]: environment variable MCDNS_STATEDIR: is not a known setting\n  \
         help: did you mean `MCDNS_STATE_DIR`?"
    );
    assert_eq!(
        resolve("MCDNS_MEMBER_SELECTOR", "a=b").expect_err("refused"),
        "error[refused-setting]: environment variable MCDNS_MEMBER_SELECTOR: is not a known setting\n  \
         help: write `memberSelector` into the settings file; there is no variable for it"
    );
    for name in ["MCDNS_SERVICE_HOST", "MCDNS_PORT_53_UDP", "MCDNS_SETTINGS"] {
        assert!(resolve(name, "x").is_ok(), "{name}");
    }
}

#[test]
fn all_errors_are_reported_in_file_order() {
    let error = refused("version: 1\nlog: {level: loud}\nstatedir: x\nserve: {advertise: [x, y]}\n");
    let lines: Vec<_> = error.lines().filter(|line| line.starts_with("settings.yaml")).collect();
    let locations: Vec<_> = lines.iter().map(|line| line.split(' ').next().unwrap_or_default()).collect();
    assert_eq!(locations, ["settings.yaml:2:14:", "settings.yaml:3:1:", "settings.yaml:4:21:", "settings.yaml:4:24:"]);
}

#[test]
fn yaml_syntax_errors_have_a_location() {
    for (text, location) in [
        ("version: 1\nserve: [a\n", "settings.yaml:"),
        ("version: 1\nlog: {level: info}\nlog: {level: warn}\n", "settings.yaml:3:1: error[syntax]: duplicate"),
        ("version: 1\n\tstateDir: x\n", "settings.yaml:"),
    ] {
        let error = refused(text);
        assert!(error.starts_with(location) && error.contains("error[syntax]"), "{error}");
        assert_eq!(error.lines().count(), 1, "{error}");
    }
    let missing = Settings::resolve(Some(Path::new("/no/such/file.yaml")), [], &Flags::default()).expect_err("missing");
    assert!(
        missing.to_string().starts_with("/no/such/file.yaml: error[unreadable]: the settings cannot be read"),
        "{missing}"
    );
    assert!(refused("").contains("version: is missing"));
    assert!(refused("- a\n").contains("is a list"));
    assert_eq!(
        refused("kind: Domain\n---\nkind: Domain\n"),
        "settings.yaml:3:1: error[syntax]: a single file is read as settings, and these are one YAML document\n  help: for \
         the objects of a federation, name their directory"
    );
}

#[test]
fn damaged_files_cause_no_panic() {
    // Truncate the file, or delete one byte, at many positions.
    for at in scale::sample((0..FULL.len()).step_by(3)) {
        let _ = plain(&FULL[..at]);
        let _ = plain(&format!("{}{}", &FULL[..at], &FULL[at + 1..]));
    }
}

/// With SkyDNS as a source, Kubernetes is only watched if the settings mention it.
#[test]
fn any_kubernetes_setting_marks_the_section_as_mentioned() {
    let mentioned = |text, environment: &[_], flags: &_| {
        resolve(&format!("version: 1\n{text}"), environment, flags).expect("settings").kubernetes.is_mentioned
    };
    let none = Flags::default();
    for text in [
        "",
        "sources:\n  kubernetes:\n",
        "sources: {skydns: {endpoints: ['http://127.0.0.1:2379'], zones: [example.org]}}",
    ] {
        assert!(!mentioned(text, &[], &none), "{text}");
    }
    for text in ["sources: {kubernetes: {}}", "sources: {kubernetes: {systemNamespace: federation}}"] {
        assert!(mentioned(text, &[], &none), "{text}");
    }
    assert!(mentioned("", &[("MCDNS_SOURCES_KUBERNETES_HEALTH_MODE", "own")], &none));
    assert!(mentioned("", &[], &Flags { context: Some("host".to_owned()), ..none }));
}

#[test]
fn an_empty_list_item_neither_admits_everyone_nor_drops_a_publisher() {
    assert!(refused("version: 1\nserve: {transfer: {rules: [null]}}").contains("would let everyone in"));
    let error = refused("version: 1\npublish: {manager: prod, to: [{name: a, zones: [null], memory: {}}]}");
    assert!(error.contains("publish.to[0].zones: is empty"), "{error}");
}

#[test]
fn a_single_name_server_address_needs_no_list() {
    let text = "version: 1\nserve: {zones: [{apex: a.test, nameServers: [{name: ns.a.test, addresses: 192.0.2.1}]}]}";
    assert_eq!(plain(text).unwrap().zones[0].name_servers[0].addresses, [std::net::IpAddr::from([192, 0, 2, 1])]);
}
