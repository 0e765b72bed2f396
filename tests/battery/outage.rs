//! The test case for a provider that returns from an outage with other records, as after a restore from a backup.

use super::{
    Subject, Trouble,
    cases::{CaseResult, ensure, ensure_values, name},
    harness::{MANAGER, Wishes, Writer, wish},
};
use mcdns_publish::Scope;

/// The number of faults to inject until one is reported. A publisher may hide a fault by repeating the call.
const MAX_FAULTS: u8 = 4;

pub(super) async fn a_zone_that_was_restored_during_an_outage_is_repaired(subject: &dyn Subject) -> CaseResult {
    let apex = subject.apex();
    let new = name(&apex, "new")?;
    let backup = Wishes::of(&apex, &["www 60 A 192.0.2.1", "changed 60 A 192.0.2.1", "deleted 60 A 192.0.2.1"])?;
    let latest = Wishes::of(&apex, &["www 60 A 192.0.2.2", "changed 60 A 192.0.2.2", "added 60 A 192.0.2.2"])?;
    for fault in [Trouble::Fails, Trouble::Crash] {
        for restored in [&backup, &Wishes::default()] {
            let mut desired = latest.clone();
            let mut writer = Writer::new(subject, MANAGER)?;
            writer.converge(&desired).await?;
            if !fail_a_change(&mut writer, &mut desired, fault).await? {
                return Ok(());
            }
            ensure(writer.zone.needs_reading(), || format!("{fault:?}: no read of the zone is due"))?;
            Writer::new(subject, MANAGER)?.converge(restored).await?;

            // The restore has not touched this name, so writing it meets no conflict that would reveal the restore.
            desired.add(wish(&apex, "new 60 A 192.0.2.3")?);
            writer.change(&desired, &[&new]).await.map_err(|why| format!("{fault:?}: {why}"))?;
            ensure_values(&writer.published(&name(&apex, "added")?).await?, &["A 192.0.2.2"])?;
            ensure_values(&writer.published(&name(&apex, "deleted")?).await?, &[])?;
        }
    }
    Ok(())
}

/// Changes the address of `www` until the writer reports an error. Returns false if the subject cannot cause one.
async fn fail_a_change(writer: &mut Writer<'_>, desired: &mut Wishes, fault: Trouble) -> Result<bool, String> {
    let apex = writer.subject.apex();
    for host in 1..=MAX_FAULTS {
        if !writer.subject.fail(0, fault) {
            return Ok(false);
        }
        desired.add(wish(&apex, &format!("www 60 A 198.51.100.{host}"))?);
        let step = writer.step(desired, Scope::Names([name(&apex, "www")?].into())).await;
        if step.error.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
