//! Tests the permissions of each combination of gaps against the table in the manual.

use super::{
    Action::{AddTargets, AssignSerials, Delete, Deny, Publish, Transfer},
    *,
};

/// Each action with the first words of its row in the manual.
const ACTIONS: [(Action, &str); 6] = [
    (Deny, "Deny"),
    (Transfer, "Transfer"),
    (AssignSerials, "Assign"),
    (Publish, "Start the publishers"),
    (AddTargets, "Change a published name"),
    (Delete, "Delete"),
];

fn apex() -> OwnerName {
    OwnerName::parse("example.com").unwrap()
}

/// One gap of each kind, with its name in the manual.
fn all() -> Vec<(&'static str, Gap)> {
    vec![
        ("Upstream", Gap::Upstream("member ohio".into())),
        ("File", Gap::File("host/web.yaml".into())),
        ("Zone", Gap::Zone(apex(), "the master file of example.com".into())),
        ("Sites", Gap::Sites),
        ("List", Gap::List("Service objects".into())),
        ("Link", Gap::Link),
        ("ServerReport", Gap::ServerReport),
        ("Token", Gap::Token),
        ("Keys", Gap::Keys),
        ("Lease", Gap::Lease { is_found: false }),
        ("Signing", Gap::Signing { is_omitted: false, may_report: false }),
        ("InitialSync", Gap::InitialSync),
        ("Resync", Gap::Resync),
        ("WriteGate", Gap::WriteGate),
        ("Probes", Gap::Probes),
        ("Lookups", Gap::Lookups),
        ("CurrentReports", Gap::CurrentReports),
        ("Startup", Gap::Startup),
        ("Addresses", Gap::Addresses),
        ("SavedState", Gap::SavedState),
    ]
}

/// The gaps in the row of the manual's table that begins with these words.
fn row(first_words: &str) -> Vec<&'static str> {
    let manual = include_str!("../../../docs/internals/unknown-is-not-absent.md");
    let line = manual.lines().find(|line| line.starts_with(&format!("| {first_words}"))).unwrap();
    let names: Vec<_> = line.split('|').nth(2).unwrap().split('`').skip(1).step_by(2).collect();
    let all = all();
    assert!(names.iter().all(|name| all.iter().any(|(known, _)| known == name)), "unknown gap in {line}");
    names
}

#[test]
fn every_set_of_gaps_allows_what_the_manual_says() {
    let all = all();
    let unready = row("Pass the readiness check");
    let unready_if_new = row("Pass that check");
    let zonal = row("Do one of the last three");
    let actions = ACTIONS.map(|(action, first_words)| (action, row(first_words)));
    for set in scale::sample(0..1_u32 << all.len()) {
        let chosen = (0..all.len()).filter(|index| set & (1 << index) != 0);
        let (names, gaps): (Vec<&str>, Vec<&Gap>) = chosen.map(|index| (all[index].0, &all[index].1)).unzip();
        let has_any = |listed: &[&'static str]| listed.iter().any(|name| names.contains(name));
        let permissions = Permissions::of(gaps.iter().copied());
        let is_new = gaps.contains(&&Gap::SavedState);
        let is_unready = has_any(&unready) || is_new && has_any(&unready_if_new);
        assert_eq!(permissions.readiness != Readiness::Ready, is_unready, "{gaps:?}");
        assert_eq!(!permissions.incomplete_zones.is_empty(), has_any(&zonal), "{gaps:?}");
        for (action, forbidding) in &actions {
            assert_eq!(!permissions.allows(*action), has_any(forbidding), "{action:?} {gaps:?}");
        }
        assert_eq!(permissions.allows(Delete), gaps.iter().all(|gap| gap.unread_part().is_none()), "{gaps:?}");
    }
}

#[test]
fn readiness_reports_the_first_reason_that_remains() {
    let mut gaps = all();
    for (closed, expected) in [
        ("Link", "this site has site.join and is not linked; run `mcdns link CONTEXT...`"),
        ("ServerReport", "the report of another server site is missing"),
        ("Sites", "the Sites or the latest report of this linked site have never been read"),
        ("File", "a file of the federation directory has never been read"),
        ("List", "no name has a known address, and some objects have not been read"),
        ("Keys", "the DNSSEC keys have not been compared with the other sites yet"),
        ("CurrentReports", "the current report of another server site has not arrived yet"),
        ("Probes", "the first health checks have not ended"),
        ("Lookups", "the first look-ups of host names have not ended"),
        ("Startup", "the saved state has not been compared with the sources yet"),
        ("Lease", "the providers have not been checked for a publishing lease yet"),
        ("Signing", "the list of signed zones has not been compared with the settings yet"),
    ] {
        assert_eq!(Permissions::of(gaps.iter().map(|(_, gap)| gap)).readiness, Readiness::Unready(expected));
        gaps.retain(|(name, _)| *name != closed);
    }
    let rest = Permissions::of(gaps.iter().map(|(_, gap)| gap));
    assert_eq!((rest.readiness, rest.incomplete_zones), (Readiness::AwaitsAddresses, [apex()].into()));
}

#[test]
fn the_text_of_a_gap_decides_nothing() {
    let of_file = |path: &str| Permissions::of(&[Gap::SavedState, Gap::File(path.into())]);
    assert_eq!(of_file("the linked sites"), of_file("host/web.yaml"));
}
