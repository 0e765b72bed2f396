//! Digests of the settings that must be equal at all linked sites.
//!
//! The settings are grouped into "topics", such as `zones`. Each topic is written as sorted lines of text and hashed.
//! Sites with different releases compare the digests, so the lines must not change. A new setting needs a new topic, or
//! a line that is omitted at its default value.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::Ttl;
use mcdns_engine::EmptyLevels;
use mcdns_model::{LabelOperator, LabelRequirement, LabelSelector, collections::CollectBTree as _, view::definitions};
use mcdns_zone::clients::stable_hash;

use super::{Grant, Settings, ZoneSettings};

type Lines = BTreeSet<String>;

/// The value of `sources.discovery.ttl` that has no line. It is the same in all releases, whatever their default, so
/// that equal digests mean equal TTLs.
const UNLISTED_DISCOVERY_TTL: Ttl = 180;

/// Returns the digest of each topic.
pub(super) fn of(settings: &Settings) -> BTreeMap<String, String> {
    // Sites may have different publishers, and compare only the topics that both have. Each publisher therefore gets
    // its own topics.
    let publishers = settings.publish.value.to.iter().filter_map(|publisher| {
        Some((format!("view of publisher {}", publisher.name), [publisher.view.clone()?].into()))
    });
    let levels = settings
        .publish
        .value
        .to
        .iter()
        .map(|publisher| (format!("levels of publisher {}", publisher.name), [set(&publisher.levels)].into()));
    let topics = topics(settings).into_iter().map(|(topic, lines)| (topic.to_owned(), lines));
    topics.chain(publishers).chain(levels).map(|(topic, lines)| (topic, digest(&lines))).collect_btree()
}

fn topics(settings: &Settings) -> Vec<(&'static str, Lines)> {
    if settings.is_agent() {
        return vec![("discovery", discovery(settings))];
    }
    let signing =
        settings.signing.iter().map(|(apex, zone)| format!("{apex} {} {}", zone.algorithm.as_str(), zone.max_ttl));
    let updates = settings.updates.iter().flat_map(|(apex, grants)| {
        grants.iter().map(move |Grant { key, names, types }| format!("{apex} {key} {} {}", set(names), set(types)))
    });
    let mut answers = Lines::from([
        format!("climb {}", settings.empty_levels.value == EmptyLevels::Climb),
        format!("grace {}", settings.grace.value.as_millis()),
        format!("loopback {}", settings.allow_loopback_targets.value),
    ]);
    // An older release does not compare the topic `views`. Using views also changes `answers`, so that such a site still
    // notices the difference.
    if !settings.views().is_empty() {
        answers.insert("views".to_owned());
    }
    // Only servers apply this TTL, so it is not in the topic `discovery`, which agents have too.
    let published_ttl = settings.discovery_ttl().unwrap_or(mcdns_model::endpoint::PUBLISHED_TTL);
    if published_ttl != UNLISTED_DISCOVERY_TTL {
        answers.insert(format!("discovery ttl {published_ttl}"));
    }
    vec![
        ("discovery", discovery(settings)),
        ("zones", settings.zones.iter().flat_map(zone).collect_btree()),
        ("signing", signing.collect_btree()),
        ("updates", updates.collect_btree()),
        ("answers", answers),
        ("views", definitions(settings.views()).collect_btree()),
    ]
}

fn discovery(Settings { discovery, member_selector, .. }: &Settings) -> Lines {
    let mut lines = selector("selector", &discovery.selector.value);
    lines.extend(selector("memberSelector", &member_selector.value));
    lines.extend(discovery.domain.value.iter().map(|domain| format!("domain {domain}")));
    lines.extend(discovery.from.value.iter().map(|source| format!("from {}", source.as_str())));
    lines
}

fn selector(name: &str, selector: &LabelSelector) -> Lines {
    let line = |LabelRequirement { key, operator, values }: &LabelRequirement| match operator {
        LabelOperator::In => format!("{name} {key} in {}", set(values)),
        LabelOperator::NotIn => format!("{name} {key} notin {}", set(values)),
        LabelOperator::Exists => format!("{name} {key}"),
        LabelOperator::DoesNotExist => format!("{name} !{key}"),
    };
    selector.requirements.iter().map(line).collect_btree()
}

/// The lines to hash for a zone. File paths and secondaries are omitted, because they do not affect answers.
fn zone(ZoneSettings { apex, file, name_servers, soa, .. }: &ZoneSettings) -> Lines {
    let timers =
        [("refresh", soa.refresh), ("retry", soa.retry), ("expire", soa.expire), ("negativeTtl", soa.negative_ttl)];
    let mut lines: Lines =
        timers.into_iter().filter_map(|(name, time)| Some(format!("{apex} {name} {}", time?))).collect_btree();
    lines.extend(soa.contact.iter().map(|contact| format!("{apex} contact {contact}")));
    lines.extend(file.is_some().then(|| format!("{apex} file")));
    lines.extend(name_servers.iter().map(|server| format!("{apex} ns {} {}", server.name, set(&server.addresses))));
    lines
}

/// Joins the items of a list whose order has no meaning.
fn set<T: ToString>(items: &[T]) -> String {
    let sorted: Lines = items.iter().map(ToString::to_string).collect_btree();
    sorted.into_iter().collect::<Vec<_>>().join(",")
}

/// Returns the hash of the lines, each followed by a zero octet.
pub(super) fn digest(lines: &Lines) -> String {
    let text: String = lines.iter().flat_map(|line| [line.as_str(), "\0"]).collect();
    format!("{:016x}", stable_hash(&text))
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;
    use crate::{Flags, tests::resolve_with_files};

    fn settings(text: &str) -> Settings {
        let files = [("secret", "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=")];
        resolve_with_files(&files, &format!("version: 1\n{text}\n"), &[], &Flags::default()).unwrap()
    }

    #[rstest]
    #[case("site: {name: a, join: true}\nserve: {advertise: [192.0.2.1]}", None)]
    #[case("serve: {zones: [{apex: example.com, transfer: {allow: [192.0.2.1]}}]}", None)]
    #[case("serve: {zones: [{apex: example.com, soa: {negativeTtl: 5}}]}", Some("zones"))]
    #[case("serve: {zones: [{apex: example.com, dnssec: {enabled: true}}]}", Some("signing"))]
    #[case("sources: {discovery: {from: [annotations]}}", Some("discovery"))]
    #[case("sources: {discovery: {ttl: 1m}}", None)]
    #[case("sources: {discovery: {ttl: 3m}}", Some("answers"))]
    #[case("sources: {discovery: {ttl: 30}}", Some("answers"))]
    #[case("emptyLevels: omit", Some("answers"))]
    fn only_settings_that_change_answers_differ(#[case] text: &str, #[case] expected: Option<&str>) {
        let (default, changed) = (settings("").site_options().settings, settings(text).site_options().settings);
        let topics: Vec<_> = default.keys().filter(|topic| default[*topic] != changed[*topic]).collect();
        assert_eq!(topics, expected.as_slice());
    }

    #[rstest]
    #[case("[private, 192.0.2.0/24]", "[192.0.2.0/24, private]", &[])]
    #[case("name: vpc, view: a", "name: other, view: b", &[])]
    #[case("view: a", "view: b", &["view of publisher vpc"])]
    #[case("view: a", "view: a, levels: [global]", &["levels of publisher vpc"])]
    #[case("view: a", "view: a, levels: [region, availabilityZone, global]", &[])]
    #[case("[public]", "[private]", &["views"])]
    #[case("192.0.2.0/24", "192.0.2.0/25", &["views"])]
    fn views_and_those_of_common_publishers_are_compared(
        #[case] from: &str,
        #[case] to: &str,
        #[case] expected: &[&str],
    ) {
        let text = "serve: {views: [{name: a, clients: [private, 192.0.2.0/24]}, {name: b, addresses: [public]}]}
publish: {manager: prod, to: [{name: vpc, view: a, zones: [example.com], memory: {}}]}";
        let (own, other) = (of(&settings(text)), of(&settings(&text.replace(from, to))));
        let topics: Vec<_> =
            own.keys().filter(|key| other.get(*key).is_some_and(|digest| *digest != own[*key])).collect();
        assert_eq!(topics, expected);
        assert_ne!(own["answers"], of(&settings(""))["answers"]);
    }

    #[test]
    fn the_default_ttl_has_a_line() {
        let lines: Lines = topics(&settings("")).into_iter().flat_map(|(_, lines)| lines).collect();
        assert!(lines.contains("discovery ttl 60"), "{lines:?}");
    }

    #[test]
    fn the_hashed_lines_are_sorted_and_never_change() {
        let settings = settings(
            "
sources:
  discovery:
    domain: galactic
    ttl: 180
    from: [labels, annotations]
    selector: {matchExpressions: [{key: tier, operator: NotIn, values: [b, a]}, {key: old, operator: DoesNotExist}]}
serve:
  keys: [{name: acme, algorithm: hmac-sha256, secretFile: @/secret}]
  zones:
    - apex: Example.com.
      soa: {contact: dns.example.com, retry: 1m}
      nameServers: [{name: ns1.example.com, addresses: ['2001:DB8::1', 192.0.2.1]}]
      dnssec: {enabled: true}
      update: [{key: acme, names: [b.example.com, 'a.*'], types: [TXT, A]}]",
        );
        let lines: Vec<_> = topics(&settings).into_iter().flat_map(|(_, lines)| lines).collect();
        let expected = [
            "domain galactic",
            "from annotations",
            "from labels",
            "memberSelector kubefed.io/managed in true",
            "selector !old",
            "selector tier notin a,b",
            "example.com contact dns.example.com",
            "example.com ns ns1.example.com 192.0.2.1,2001:db8::1",
            "example.com retry 60",
            "example.com ecdsa-p256 86400",
            "example.com acme a.*,b.example.com A,TXT",
            "climb true",
            "grace 60000",
            "loopback false",
        ];
        assert_eq!(lines, expected);
        assert_eq!(of(&settings)["answers"], "45e5154471daef06");
    }
}
