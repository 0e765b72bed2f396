//! The settings of discovery: what each source requires, and that none changes before a restart.

use mcdns_model::discovery::SourceKind;
use rstest::rstest;

use super::*;

fn resolve(sources: &str, environment: &[(&str, &str)]) -> Result<Settings, String> {
    resolve_with_files(&[], &format!("version: 1\nsources: {{{sources}}}\n"), environment, &Flags::default())
}

#[rstest]
#[case("discovery: {from: [annotations, labels]}", "sources.discovery.from: `labels` gives three-level names")]
#[case("discovery: {from: serviceExports}", "need `sources.discovery.domain`")]
#[case("karmada: {}", "settings.yaml:2: error[refused-setting]: sources.karmada: `karmada` gives three-level names")]
#[case("nacos: [{servers: 'nacos:8848'}]", "sources.nacos: `nacos` gives three-level names")]
#[case("nacos: [{}]", "sources.nacos[0].servers: is missing")]
#[case("nacos: [{servers: 'http://user:secret@nacos:8848'}]", "is not HOST:PORT")]
#[case("nacos: [{servers: '[::1]:64536'}]", "is not HOST:PORT")]
#[case("nacos: [{servers: 'a:1', targetNamespace: Shop}]", "is not the name of a namespace")]
#[case("nacos: [{servers: 'a:1', username: me}]", "only one of username and passwordFile")]
#[case("nacos: [{servers: 'a:1'}, {servers: 'b:1'}]", "sources.nacos[1]: repeats the namespace")]
#[case("discovery: {ttl: 0}", "sources.discovery.ttl: `0` is not a valid TTL")]
#[case("discovery: {ttl: 1500ms}", "write 1 to 2147483647 seconds")]
#[case("discovery: {from: [label]}", "did you mean labels?")]
#[case("clusterSet: {}", "sources.clusterSet: needs `sources.clusterSet.cluster`")]
#[case("clusterSet: {cluster: ohio}, kubernetes: {hostOnly: true}", "`clusterSet` reads members")]
#[case("discovery: {from: annotations}, kubernetes: {hostOnly: true}", "`annotations` reads members")]
#[case("discovery: {selector: {matchExpressions: [{key: a, operator: In}]}}", "has no values")]
fn a_source_that_cannot_work_is_refused(#[case] sources: &str, #[case] expected: &str) {
    let error = resolve(sources, &[]).expect_err("refused");
    assert!(error.contains(expected), "{error}");
}

#[test]
fn a_refusal_names_the_variable_that_enables_the_source() {
    let error = resolve("", &[("MCDNS_SOURCES_DISCOVERY_FROM", "labels")]).expect_err("refused");
    assert!(error.contains("MCDNS_SOURCES_DISCOVERY_FROM: `labels` gives"), "{error}");
}

#[test]
fn host_names_and_the_cluster_set_need_no_domain() {
    let sources = "discovery: {from: [gatewayRoutes, annotations], selector: {matchLabels: {dns: public}}},
                   clusterSet: {cluster: ohio}";
    let options = resolve(sources, &[]).expect("settings").discovery_options();
    assert_eq!(options.sources, [SourceKind::Annotations, SourceKind::GatewayRoutes, SourceKind::ClusterSet].into());
    assert_eq!(options.selector.requirements[0].key, "dns");
    assert_eq!(options.cluster_set.expect("enabled").zone.to_string(), "clusterset.local");
    assert_eq!(resolve("", &[]).expect("settings").discovery_options(), DiscoveryOptions::default());
}

#[test]
fn a_reload_changes_no_source() {
    let running = resolve("discovery: {domain: galactic, from: labels}", &[]).expect("settings");
    let mut again = resolve("discovery: {domain: galactic, from: annotations}, karmada: {}", &[]).expect("settings");
    let waiting: Vec<_> = again.keep_fixed(&running).into_iter().map(|fixed| fixed.path).collect();
    assert_eq!(waiting, ["sources.discovery.from", "sources.karmada"]);
    assert_eq!(again.discovery_options(), running.discovery_options());
}

#[test]
fn the_ttl_is_that_of_the_installation_and_needs_a_restart() {
    let running = resolve("", &[]).expect("settings");
    let installed = running.with_installed("version: 1\nsources: {discovery: {ttl: 2m}}").expect("settings");
    assert_eq!(installed.discovery_ttl(), Some(120));
    let mut again = resolve("discovery: {ttl: 30}", &[]).expect("settings");
    let waiting: Vec<_> = again.keep_fixed(&running).into_iter().map(|fixed| fixed.path).collect();
    assert_eq!(waiting, ["sources.discovery.ttl"]);
    assert_eq!(again.discovery_ttl(), None);
}
