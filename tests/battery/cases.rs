//! The test cases that every publisher must pass. This file lists all of them, and implements those that involve
//! neither linked sites nor a restored zone.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{Change, Group, Ownership, PlanOptions, Policy, RecordSet, SkipReason};

use super::{
    Subject, Trouble,
    harness::{MANAGER, Wishes, Writer, wish},
    outage::a_zone_that_was_restored_during_an_outage_is_repaired,
    random::{random_zone, seed},
    sites::{
        a_successor_publishes_no_older_report, names_like_that_of_the_lease_are_published, only_one_site_publishes,
        the_lease_survives_faults_and_damage, unlinked_and_restored_writers_yield,
    },
    stored_form,
};
use mcdns_publish::{Batch, Outcome, PublishError, Scope};

pub(super) type CaseResult = Result<(), String>;
/// A test that runs against a provider (`Subject`) with an empty zone.
pub type Case = for<'a> fn(&'a dyn Subject) -> BoxFuture<'a, CaseResult>;

macro_rules! cases {
    ($($name:ident),+ $(,)?) => {
        /// Every case with its name.
        pub const CASES: &[(&str, Case)] =
            &[$((stringify!($name), |subject| Box::pin($name(subject)))),+];
    };
}

cases![
    an_empty_zone_plans_nothing,
    names_are_created_changed_and_deleted,
    both_address_families_coexist,
    a_change_of_type_is_one_step,
    equivalent_spellings_cause_no_change,
    wildcards_and_the_apex_are_published,
    txt_values_round_trip,
    other_types_round_trip,
    foreign_records_are_not_changed,
    unowned_records_are_adopted_only_on_request,
    foreign_records_of_other_types_coexist,
    a_type_that_cannot_be_published_blocks_no_other,
    addresses_change_despite_a_foreign_address_family,
    a_new_cut_hides_no_record_that_was_added_meanwhile,
    a_dry_run_writes_nothing,
    policies_restrict_changes,
    two_managers_never_touch_each_other,
    random_zones_converge,
    a_restart_with_nothing_changed_writes_nothing,
    many_names_are_published,
    publishing_recovers_from_a_fault_at_any_call,
    a_zone_that_was_restored_during_an_outage_is_repaired,
    throttled_calls_are_retried,
    a_refused_name_blocks_no_other,
    a_former_leader_writes_nothing,
    a_paused_leader_does_not_undo_newer_changes,
    only_one_site_publishes,
    unlinked_and_restored_writers_yield,
    the_lease_survives_faults_and_damage,
    a_successor_publishes_no_older_report,
    names_like_that_of_the_lease_are_published,
];

async fn an_empty_zone_plans_nothing(subject: &dyn Subject) -> CaseResult {
    let mut writer = Writer::new(subject, MANAGER)?;
    let plan = writer.converge(&Wishes::default()).await?;
    ensure(plan.skipped.is_empty(), || format!("skipped: {:?}", plan.skipped))
}

async fn names_are_created_changed_and_deleted(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    writer.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.1 / 192.0.2.2", "b 60 A 192.0.2.9"])?).await?;
    ensure_values(&writer.published(&www).await?, &["A 192.0.2.1", "A 192.0.2.2"])?;
    let desired = Wishes::of(&apex, &["www 30 A 192.0.2.2 / 192.0.2.3", "b 60 A 192.0.2.9"])?;
    writer.change(&desired, &[&www]).await?;
    ensure_values(&writer.published(&www).await?, &["A 192.0.2.2", "A 192.0.2.3"])?;
    writer.change(&Wishes::of(&apex, &["b 60 A 192.0.2.9"])?, &[&www]).await?;
    ensure_values(&writer.published(&www).await?, &[])?;
    ensure_values(&writer.published(&name(&apex, "b")?).await?, &["A 192.0.2.9"])?;
    writer.converge(&Wishes::default()).await?;
    let left = writer.publisher().read(&apex).await.map_err(|error| error.to_string())?;
    ensure(left.ours().next().is_none(), || format!("left behind: {:?}", left.names))
}

async fn both_address_families_coexist(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    let (a, aaaa) = ("www 60 A 192.0.2.1", "www 60 AAAA 2001:db8::1");
    writer.converge(&Wishes::of(&apex, &[a, aaaa])?).await?;
    ensure_values(&writer.published(&www).await?, &["A 192.0.2.1", "AAAA 2001:db8::1"])?;
    writer.change(&Wishes::of(&apex, &[aaaa])?, &[&www]).await?;
    ensure_values(&writer.published(&www).await?, &["AAAA 2001:db8::1"])?;
    writer.change(&Wishes::of(&apex, &[a])?, &[&www]).await?;
    ensure_values(&writer.published(&www).await?, &["A 192.0.2.1"])
}

async fn a_change_of_type_is_one_step(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    let addresses = Wishes::of(&apex, &["www 60 A 192.0.2.1", "www 60 AAAA 2001:db8::1"])?;
    let alias = Wishes::of(&apex, &["www 60 CNAME other.example.net."])?;
    writer.converge(&addresses).await?;
    writer.change(&alias, &[&www]).await?;
    ensure_values(&writer.published(&www).await?, &["CNAME other.example.net."])?;
    let plan = writer.zone.last_plan();
    ensure(plan.counts() == (0, 1, 0), || format!("more than a replacement: {:?}", plan.changes))?;
    writer.change(&addresses, &[&www]).await?;
    ensure_values(&writer.published(&www).await?, &["A 192.0.2.1", "AAAA 2001:db8::1"])
}

async fn equivalent_spellings_cause_no_change(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    writer.converge(&Wishes::of(&apex, &["WWW 60 AAAA 2001:DB8:0::1", "c 60 CNAME Other.Example.NET."])?).await?;
    let same_again = Wishes::of(&apex, &["www 60 AAAA 2001:db8::0:1", "C 60 CNAME other.example.net"])?;
    // A relative name is below the apex.
    let absolute = Wishes::of(&apex, &["www 60 AAAA 2001:db8::0:1", "C 60 CNAME other.example.net."])?;
    let step = writer.step(&absolute, Scope::Zone).await;
    ensure(step.calls == 0, || format!("written again: {:?}", writer.zone.last_plan()))?;
    writer.converge(&same_again).await.map(|_| ())
}

async fn wildcards_and_the_apex_are_published(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let capabilities = writer.publisher().capabilities().clone();
    let lines = ["* 60 A 192.0.2.1", "*.sub 60 AAAA 2001:db8::1", "@ 60 A 192.0.2.2", "x 60 A 192.0.2.3"];
    let possible = |line: &&&str| {
        if line.starts_with('*') { capabilities.wildcard } else { capabilities.apex || !line.starts_with('@') }
    };
    let lines: Vec<&str> = lines.iter().filter(possible).copied().collect();
    writer.converge(&Wishes::of(&apex, &lines)?).await?;
    if capabilities.wildcard {
        ensure_values(&writer.published(&name(&apex, "*")?).await?, &["A 192.0.2.1"])?;
    }
    if capabilities.apex {
        ensure_values(&writer.published(&apex).await?, &["A 192.0.2.2"])?;
    }
    ensure_values(&writer.published(&name(&apex, "x")?).await?, &["A 192.0.2.3"])?;
    writer.converge(&Wishes::default()).await.map(|_| ())
}

async fn txt_values_round_trip(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    if !writer.publisher().capabilities().types.contains(&RecordType::TXT) {
        return Ok(());
    }
    let long = format!("\"{}\" \"{}\" \"{}\"", "k".repeat(255), "l".repeat(255), "m".repeat(90));
    let texts = ["plain", "\"two words\"", r#""a \"quote\" and \\""#, r#""\195\164;,=""#, &long];
    let mut desired = Wishes::default();
    for (index, text) in texts.iter().enumerate() {
        desired.add(wish(&apex, &format!("t{index} 60 TXT {text}"))?);
    }
    retain_publishable(&writer, &mut desired);
    writer.converge(&desired).await?;
    for (owner, wanted) in &desired.0 {
        let group = stored_form(writer.publisher().as_ref(), wanted).map_err(|error| error.to_string())?;
        let expected: Vec<String> =
            group.sets().iter().flat_map(RecordSet::values).map(|text| format!("TXT {text}")).collect();
        let found = writer.published(owner).await?;
        ensure(found == expected, || format!("{owner}: {found:?} is not {expected:?}"))?;
    }
    Ok(())
}

async fn other_types_round_trip(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let lines = [
        "mail 60 MX 10 m1.example.net. / 20 m2.example.net.",
        "_s._tcp 60 SRV 10 5 443 host.example.net. / 0 0 80 other.example.net.",
        "sub 60 NS ns1.example.net. / ns2.example.net.",
        "n 60 NAPTR 10 20 S SIP+D2U \"\" _sip._udp.example.net.",
    ];
    let mut desired = Wishes::of(&apex, &lines)?;
    retain_publishable(&writer, &mut desired);
    writer.converge(&desired).await?;
    writer.converge(&Wishes::default()).await.map(|_| ())
}

async fn foreign_records_are_not_changed(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let (taken, other) = (name(&apex, "taken")?, name(&apex, "other")?);
    if !subject.put_foreign(&taken, set(&apex, "taken 60 A 203.0.113.1")?).await
        || !subject.put_foreign(&other, set(&apex, "other 60 A 203.0.113.2")?).await
    {
        return Ok(());
    }
    let before = (subject.sets(&taken).await, subject.sets(&other).await);
    let lines = ["taken 60 A 192.0.2.1", "free 60 A 192.0.2.2", "taken 60 AAAA 2001:db8::1"];
    let plan = writer.converge(&Wishes::of(&apex, &lines)?).await?;
    let why: Vec<_> = plan.skipped.iter().map(|one| (&one.owner, &one.why)).collect();
    let is_reported =
        matches!(&why[..], [(owner, SkipReason::NotOurs(other))] if **owner == taken && *other != Ownership::Ours);
    ensure(is_reported, || format!("skipped: {why:?}"))?;
    ensure_values(&writer.published(&name(&apex, "free")?).await?, &["A 192.0.2.2"])?;
    writer.converge(&Wishes::default()).await?;
    let after = (subject.sets(&taken).await, subject.sets(&other).await);
    ensure(before == after, || format!("{before:?} became {after:?}"))
}

async fn unowned_records_are_adopted_only_on_request(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    if !subject.put_foreign(&www, set(&apex, "www 60 A 203.0.113.1")?).await {
        return Ok(());
    }
    let desired = Wishes::of(&apex, &["www 60 A 192.0.2.1"])?;
    writer.converge(&desired).await?;
    ensure_values(&writer.values(&www).await, &["A 203.0.113.1"])?;
    let options = PlanOptions { adopt: true, ..PlanOptions::default() };
    let mut adopter = Writer::with(subject, MANAGER, options)?;
    adopter.converge(&desired).await?;
    ensure_values(&adopter.published(&www).await?, &["A 192.0.2.1"])?;
    writer.converge(&Wishes::default()).await?;
    ensure_values(&writer.values(&www).await, &[])
}

async fn foreign_records_of_other_types_coexist(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    if !subject.put_foreign(&www, set(&apex, "www 60 TXT \"not ours\"")?).await {
        return Ok(());
    }
    writer.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.1"])?).await?;
    ensure_values(&writer.values(&www).await, &["A 192.0.2.1", "TXT \"not ours\""])?;
    writer.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.2", "www 60 AAAA 2001:db8::1"])?).await?;
    ensure_values(&writer.values(&www).await, &["A 192.0.2.2", "AAAA 2001:db8::1", "TXT \"not ours\""])?;
    writer.converge(&Wishes::default()).await?;
    ensure_values(&writer.values(&www).await, &["TXT \"not ours\""])
}

async fn a_type_that_cannot_be_published_blocks_no_other(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    let mut others = vec!["www 60 HINFO pc linux"];
    if subject.put_foreign(&www, set(&apex, "www 60 TXT \"not ours\"")?).await {
        others.push("www 60 TXT ours");
    }
    for address in ["A 192.0.2.1", "A 192.0.2.2"] {
        let line = format!("www 60 {address}");
        let plan = writer.converge(&Wishes::of(&apex, &[&others[..], &[&line]].concat())?).await?;
        ensure_values(&writer.published(&www).await?, &[address])?;
        ensure(plan.skipped.len() == others.len(), || format!("skipped: {:?}", plan.skipped))?;
    }
    Ok(())
}

async fn addresses_change_despite_a_foreign_address_family(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    writer.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.1"])?).await?;
    if !subject.put_foreign(&www, set(&apex, "www 60 AAAA 2001:db8::9")?).await {
        return Ok(());
    }
    writer.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.2"])?).await?;
    ensure_values(&writer.values(&www).await, &["A 192.0.2.2", "AAAA 2001:db8::9"])
}

async fn a_new_cut_hides_no_record_that_was_added_meanwhile(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let cut = name(&apex, "sub")?;
    writer.converge(&Wishes::default()).await?;
    if !subject.put_foreign(&name(&cut, "mail")?, set(&cut, "mail 60 A 203.0.113.1")?).await {
        return Ok(());
    }
    let plan = writer.change(&Wishes::of(&apex, &["sub 60 NS ns.example.net."])?, &[&cut]).await?;
    ensure(plan.skipped.len() == 1, || format!("skipped: {:?}", plan.skipped))?;
    ensure_values(&writer.published(&cut).await?, &[])
}

async fn a_dry_run_writes_nothing(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    writer.zone = writer.zone.dry_run();
    let step = writer.step(&Wishes::of(&apex, &["www 60 A 192.0.2.1"])?, Scope::Zone).await;
    ensure(step.calls == 0 && writer.zone.unsent().create == 1, || format!("{step:?}"))?;
    ensure_values(&writer.values(&name(&apex, "www")?).await, &[])?;

    let (drained, names) = (Wishes::of(&apex, &["www 60 A 192.0.2.2"])?, [name(&apex, "www")?].into());
    ensure(writer.zone.holds(&drained, &names).await, || "a drain waits for an unpublished name".to_owned())?;
    Writer::new(subject, MANAGER)?.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.1"])?).await?;
    writer.step(&drained, Scope::Zone).await;
    ensure(!writer.zone.holds(&drained, &names).await, || "a drain ignores a published name".to_owned())
}

async fn policies_restrict_changes(subject: &dyn Subject) -> CaseResult {
    let apex = subject.apex();
    let (www, gone) = (name(&apex, "www")?, name(&apex, "gone")?);
    let start = Wishes::of(&apex, &["www 60 A 192.0.2.1", "gone 60 A 192.0.2.9"])?;
    Writer::new(subject, MANAGER)?.converge(&start).await?;
    let desired = Wishes::of(&apex, &["www 60 CNAME x.example.net.", "new 60 A 192.0.2.3"])?;
    for (policy, at_www, left) in [
        (Policy::CreateOnly, "A 192.0.2.1", vec!["A 192.0.2.9"]),
        (Policy::UpsertOnly, "CNAME x.example.net.", vec!["A 192.0.2.9"]),
        (Policy::Sync, "CNAME x.example.net.", vec![]),
    ] {
        let mut writer = Writer::with(subject, MANAGER, PlanOptions { policy, adopt: false })?;
        writer.converge(&desired).await?;
        ensure_values(&writer.published(&www).await?, &[at_www]).map_err(|why| format!("{policy}: {why}"))?;
        ensure_values(&writer.published(&gone).await?, &left).map_err(|why| format!("{policy}: {why}"))?;
        ensure_values(&writer.published(&name(&apex, "new")?).await?, &["A 192.0.2.3"])?;
    }
    Ok(())
}

async fn two_managers_never_touch_each_other(subject: &dyn Subject) -> CaseResult {
    let apex = subject.apex();
    let (mut east, mut west) = (Writer::new(subject, "east")?, Writer::new(subject, "west")?);
    let east_records = Wishes::of(&apex, &["e 60 A 192.0.2.1", "both 60 A 192.0.2.1"])?;
    let west_records = Wishes::of(&apex, &["w 60 A 192.0.2.2", "both 60 A 192.0.2.2"])?;
    east.converge(&east_records).await?;
    for _ in 0..2 {
        let plan = west.converge(&west_records).await?;
        ensure(plan.skipped.len() == 1, || format!("skipped: {:?}", plan.skipped))?;
        let step = east.step(&east_records, Scope::Zone).await;
        ensure(step.calls == 0 && step.error.is_none(), || {
            format!("the managers overwrite each other: {:?}", east.zone.last_plan())
        })?;
    }
    ensure_values(&east.published(&name(&apex, "both")?).await?, &["A 192.0.2.1"])?;
    ensure_values(&west.published(&name(&apex, "w")?).await?, &["A 192.0.2.2"])?;
    east.converge(&Wishes::default()).await?;
    ensure_values(&west.published(&name(&apex, "w")?).await?, &["A 192.0.2.2"])?;
    west.converge(&west_records).await?;
    ensure_values(&west.published(&name(&apex, "both")?).await?, &["A 192.0.2.2"])
}

async fn random_zones_converge(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let types = writer.publisher().capabilities().types.clone();
    for seed in (0..12).map(seed) {
        let mut desired = random_zone(&apex, seed, 40, |record_type| types.contains(&record_type));
        retain_publishable(&writer, &mut desired);
        writer.converge(&desired).await.map_err(|why| format!("seed {seed}: {why}"))?;
        let listing = writer.publisher().read(&apex).await.map_err(|error| error.to_string())?;
        let (owned, wanted): (BTreeSet<_>, BTreeSet<_>) =
            (listing.ours().cloned().collect_btree(), desired.0.into_keys().collect_btree());
        let differ: Vec<_> = owned.symmetric_difference(&wanted).collect();
        ensure(differ.is_empty(), || format!("seed {seed}: {differ:?}"))?;
    }
    Ok(())
}

async fn a_restart_with_nothing_changed_writes_nothing(subject: &dyn Subject) -> CaseResult {
    let apex = subject.apex();
    let mut desired = random_zone(&apex, seed(99), 60, |record_type| {
        matches!(record_type, RecordType::A | RecordType::AAAA | RecordType::CNAME)
    });
    let mut writer = Writer::new(subject, MANAGER)?;
    retain_publishable(&writer, &mut desired);
    writer.converge(&desired).await?;
    let mut restarted = Writer::new(subject, MANAGER)?;
    let step = restarted.step(&desired, Scope::Zone).await;
    ensure(step.calls == 0 && step.error.is_none(), || format!("{:?}", restarted.zone.last_plan()))
}

async fn many_names_are_published(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let mut desired = Wishes::default();
    for index in 0..subject.many() {
        let (a, b) = (index / 250, index % 250);
        desired.add(wish(&apex, &format!("n{index} 60 A 10.0.{a}.{b}"))?);
    }
    writer.converge(&desired).await?;
    let read = writer.publisher().read(&apex).await.map_err(|error| error.to_string())?;
    let count = read.ours().count();
    ensure(count == desired.0.len(), || format!("{count} of {} names", desired.0.len()))
}

async fn publishing_recovers_from_a_fault_at_any_call(subject: &dyn Subject) -> CaseResult {
    /// More calls than any of these changes need.
    const CALLS: usize = 12;
    let apex = subject.apex();
    let www = name(&apex, "www")?;
    let states = [
        Wishes::of(&apex, &["www 60 A 192.0.2.1", "b 60 AAAA 2001:db8::1", "c 60 CNAME x.example.net."])?,
        Wishes::of(&apex, &["www 60 CNAME y.example.net.", "b 60 A 192.0.2.2", "d 60 A 192.0.2.4"])?,
        Wishes::of(&apex, &["www 60 A 192.0.2.3", "www 60 AAAA 2001:db8::3"])?,
    ];
    for fault in [Trouble::Fails, Trouble::Crash] {
        for call in 0..CALLS {
            for (index, desired) in states.iter().enumerate() {
                let mut broken = Writer::new(subject, MANAGER)?;
                if !subject.fail(call, fault) {
                    return Ok(());
                }
                // The first writer runs until the fault and exits. A new writer then takes over.
                broken.step(desired, Scope::Zone).await;
                drop(broken);
                let mut next = Writer::new(subject, MANAGER)?;
                let context = |why| format!("{fault:?} at call {call}, state {index}: {why}");
                let plan = next.converge(desired).await.map_err(context)?;
                ensure(plan.skipped.is_empty(), || context(format!("{:?}", plan.skipped)))?;
                let group =
                    stored_form(next.publisher().as_ref(), &desired.0[&www]).map_err(|error| error.to_string())?;
                let found = next.published(&www).await.map_err(context)?;
                ensure(found.len() == values(&group), || context(format!("{found:?}")))?;
            }
        }
    }
    Ok(())
}

async fn throttled_calls_are_retried(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let desired = Wishes::of(&apex, &["www 60 A 192.0.2.1"])?;
    for call in [0, 1] {
        if !subject.fail(call, Trouble::Throttled) {
            return Ok(());
        }
    }
    writer.converge(&desired).await?;
    ensure_values(&writer.published(&name(&apex, "www")?).await?, &["A 192.0.2.1"])
}

async fn a_refused_name_blocks_no_other(subject: &dyn Subject) -> CaseResult {
    let (apex, mut writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let refused = name(&apex, "n13")?;
    if !subject.poison(&refused, true) {
        return Ok(());
    }
    let mut desired = Wishes::default();
    for index in 0..40 {
        desired.add(wish(&apex, &format!("n{index} 60 A 10.0.0.{index}"))?);
    }
    let step = writer.step(&desired, Scope::Zone).await;
    ensure(step.done == 39 && step.error.is_none(), || format!("{step:?}"))?;
    let quarantined: Vec<_> = writer.zone.quarantine().keys().collect();
    ensure(quarantined == [&refused], || format!("quarantined: {quarantined:?}"))?;
    let step = writer.step(&desired, Scope::Zone).await;
    ensure(step.calls == 0, || "the refused name is retried before its backoff ends".to_owned())?;
    subject.poison(&refused, false);
    writer.wait(61);
    let due = writer.zone.due(mcdns_model::Timestamp(i64::MAX));
    let step = writer.step(&desired, Scope::Names(due)).await;
    ensure(step.done == 1 && writer.zone.quarantine().is_empty(), || format!("{step:?}"))?;
    writer.converge(&desired).await.map(|_| ())
}

async fn a_former_leader_writes_nothing(subject: &dyn Subject) -> CaseResult {
    let (apex, writer) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let wanted = wish(&apex, "www 60 A 192.0.2.1")?;
    let after = stored_form(writer.publisher().as_ref(), &wanted).map_err(|error| error.to_string())?;
    // This writer is no longer the leader.
    let (leading, leads) = tokio::sync::watch::channel(false);
    let changes = vec![Change::Create { after, reason: String::new() }];
    let leadership = std::sync::Arc::new(leads);
    let batch = Batch { apex: apex.clone(), manager: writer.manager.clone(), changes, leadership };
    let result = writer.publisher().apply(&batch).await;
    drop(leading);
    ensure(result == Err(PublishError::NotLeader), || format!("{result:?}"))?;
    ensure_values(&writer.values(&wanted.owner).await, &[])?;
    let mut writer = writer;
    let _ = writer.leading.send(false);
    let step = writer.step(&Wishes::of(&apex, &["www 60 A 192.0.2.1"])?, Scope::Zone).await;
    ensure(step.error == Some(PublishError::NotLeader), || format!("{step:?}"))?;
    ensure_values(&writer.values(&wanted.owner).await, &[])
}

async fn a_paused_leader_does_not_undo_newer_changes(subject: &dyn Subject) -> CaseResult {
    let (apex, mut old) = (subject.apex(), Writer::new(subject, MANAGER)?);
    let www = name(&apex, "www")?;
    old.converge(&Wishes::of(&apex, &["www 60 A 192.0.2.1"])?).await?;
    let frozen = old.publisher().read(&apex).await.map_err(|error| error.to_string())?;
    let before = frozen.names.get(&www).cloned().ok_or("the name was not published")?;
    let mut new = Writer::new(subject, MANAGER)?;
    let newest = Wishes::of(&apex, &["www 60 A 192.0.2.2"])?;
    new.converge(&newest).await?;
    // The paused leader resumes, and sends the changes that it had planned.
    let after = stored_form(old.publisher().as_ref(), &wish(&apex, "www 60 A 192.0.2.3")?)
        .map_err(|error| error.to_string())?;
    let (leading, leads) = tokio::sync::watch::channel(true);
    for change in [
        Change::Replace { before: before.clone(), after: after.clone(), reason: String::new() },
        Change::Delete { before, reason: String::new() },
        Change::Create { after, reason: String::new() },
    ] {
        let verb = change.verb();
        let leadership = std::sync::Arc::new(leads.clone());
        let (manager, changes) = (old.manager.clone(), vec![change]);
        let batch = Batch { apex: apex.clone(), manager, changes, leadership };
        let result = old.publisher().apply(&batch).await;
        let done = matches!(&result, Ok(report) if matches!(report.outcomes.get(&www), Some(Outcome::Done(_))));
        ensure(!done, || format!("a late {verb} was done"))?;
        ensure_values(&new.published(&www).await?, &["A 192.0.2.2"]).map_err(|why| format!("late {verb}: {why}"))?;
    }
    drop(leading);
    new.converge(&newest).await.map(|_| ())
}

/// Removes the desired records that the publisher cannot store.
fn retain_publishable(writer: &Writer<'_>, desired: &mut Wishes) {
    let publisher = writer.publisher();
    desired.0.retain(|_, wanted| {
        let fitted = publisher.capabilities().fit(wanted.clone());
        matches!(fitted, Ok(Some(wanted)) if stored_form(publisher.as_ref(), &wanted).is_ok())
    });
}

pub(super) fn name(apex: &OwnerName, label: &str) -> Result<OwnerName, String> {
    apex.child(label.as_bytes()).map_err(|error| error.to_string())
}

pub(super) fn set(apex: &OwnerName, line: &str) -> Result<RecordSet, String> {
    Ok(RecordSet::of_rrset(&wish(apex, line)?.rrsets[0]))
}

fn values(group: &Group) -> usize {
    group.sets().iter().map(|set| set.values().len()).sum()
}

pub(super) fn ensure_values(found: &[String], expected: &[&str]) -> CaseResult {
    ensure(found == expected, || format!("{found:?} is not {expected:?}"))
}

pub(super) fn ensure(holds: bool, why: impl FnOnce() -> String) -> CaseResult {
    if holds { Ok(()) } else { Err(why()) }
}
