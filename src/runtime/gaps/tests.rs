//! Tests the permissions of each combination of gaps against the table in the manual.

use super::{
    Action::{AddTargets, AssignSerials, Delete, Deny, Publish, Transfer},
    *,
};

const ACTIONS: [Action; 6] = [Deny, Transfer, AssignSerials, Publish, AddTargets, Delete];

fn apex() -> OwnerName {
    OwnerName::parse("example.com").unwrap()
}

/// One gap of each kind, in the order of the manual.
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

/// The rows of the manual's table: the name, the cell for readiness, and the cells for [`ACTIONS`].
fn table() -> Vec<(&'static str, &'static str, Vec<&'static str>)> {
    let manual = include_str!("../../../docs/internals/unknown-is-not-absent.md");
    let row = |line: &'static str| {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        (cells[1].trim_matches('`'), cells[3], cells[4..4 + ACTIONS.len()].to_vec())
    };
    manual.lines().filter(|line| line.starts_with("| `")).map(row).collect()
}

#[test]
fn every_set_of_gaps_allows_what_the_manual_says() {
    let (all, table) = (all(), table());
    assert!(table.iter().map(|row| row.0).eq(all.iter().map(|(name, _)| *name)), "the table has other rows");
    for set in scale::sample(0..1_u32 << all.len()) {
        let chosen = (0..all.len()).filter(|index| set & (1 << index) != 0);
        let (gaps, rows): (Vec<_>, Vec<_>) = chosen.map(|index| (&all[index].1, &table[index])).unzip();
        let permissions = Permissions::of(gaps.iter().copied());
        let is_new = gaps.contains(&&Gap::SavedState);
        let is_unready = rows.iter().any(|row| row.1 == "no" || row.1 == "with saved state" && is_new);
        assert_eq!(permissions.readiness != Readiness::Ready, is_unready, "{gaps:?}");
        for (column, action) in ACTIONS.into_iter().enumerate() {
            let says = |text| rows.iter().any(|row| row.2[column] == text);
            let is_zonal =
                matches!(action, Deny | Transfer | AssignSerials) && !permissions.incomplete_zones.is_empty();
            assert_eq!(
                (!permissions.allows(action), is_zonal),
                (says("no"), says("other zones")),
                "{action:?} {gaps:?}"
            );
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
