//! Sends a batch of changes in as few DNS UPDATE messages as possible. A server does not say which record it rejects,
//! so a failed update is bisected until the name is found.
//!
//! An `Edit` is the part of an update that changes one name and its TXT ownership records. The *publishing lease* is a
//! TXT record that lets only one of several linked sites write to the zone.

use std::collections::HashSet;

use hickory_proto::op::ResponseCode;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_publish::{ApplyReport, Batch, Outcome, PublishError, lease::Write};

use crate::{
    Rfc2136,
    client::status,
    edit::Edit,
    wire::{Response, Update},
};

/// The maximum size of the edits in one update, in octets. The rest of the 65,535 is left for the old and new value of
/// the publishing lease, deletions of DNSSEC records, and TSIG.
const MAX_UPDATE: usize = 48_000;

#[derive(Clone, Copy)]
enum Task {
    Send,
    Confirm,
}

/// How an update replaces records by a CNAME.
#[derive(Clone, Copy, Default)]
struct CnameStrategy {
    /// Add the old records again after the CNAME, so that they survive if the server ignores the CNAME.
    has_fallback: bool,
    /// Delete the name's RRSIG and NSEC records too.
    deletes_dnssec: bool,
}

impl Rfc2136 {
    pub(crate) async fn apply_batch(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        let mut report = ApplyReport::default();
        let edits = self.edits(batch, &mut report);
        let mut stack: Vec<_> = messages(&edits).into_iter().rev().map(|edits| (Task::Send, edits)).collect();
        let mut has_sent = false;
        while let Some((task, edits)) = stack.pop() {
            if matches!(task, Task::Send) && has_sent && !batch.leadership.holds() {
                set_outcomes(&mut report, edits, |_| Outcome::Left(PublishError::NotLeader));
                continue;
            }
            has_sent = true;
            let result = match task {
                Task::Send => self.attempt(batch, edits).await,
                Task::Confirm => self.confirm(batch, edits).await,
            };
            let (first, second) = edits.split_at(edits.len() / 2);
            match (result, task) {
                (Ok(None), Task::Send) => stack.push((Task::Confirm, edits)),
                (Ok(None), Task::Confirm) => set_outcomes(&mut report, edits, |edit| self.done(&batch.apex, edit)),
                (Ok(Some(failure)), _) if first.is_empty() => set_outcomes(&mut report, edits, |_| failure.clone()),
                (Ok(Some(_)), task) => stack.extend([(task, second), (task, first)]),
                (Err(error), Task::Send) if report.outcomes.is_empty() => return Err(error),
                (Err(error), task) => {
                    stack.push((if error.leaves_doubt() { Task::Confirm } else { task }, edits));
                    for (task, edits) in stack {
                        set_outcomes(&mut report, edits, |_| match task {
                            Task::Send => Outcome::Left(error.clone()),
                            Task::Confirm => Outcome::Unknown(error.to_string()),
                        });
                    }
                    break;
                }
            }
        }
        Ok(report)
    }

    fn edits(&self, batch: &Batch, report: &mut ApplyReport) -> Vec<Edit> {
        let (mut cache, mut edits) = (self.cache(), Vec::new());
        let foreign = &cache.entry(batch.apex.clone()).or_default().foreign;
        for change in &batch.changes {
            match Edit::new(&self.registry, &batch.apex, change, foreign) {
                Ok(edit) => edits.push(edit),
                Err(why) => _ = report.outcomes.insert(change.owner().clone(), Outcome::Refused(why)),
            }
        }
        edits
    }

    /// Sends the edits in one update. Returns `None` on success, or the outcome if the server rejects the update.
    async fn attempt(&self, batch: &Batch, edits: &[Edit]) -> Result<Option<Outcome>, PublishError> {
        let response = match self.send(batch, edits).await {
            Err(PublishError::Refused { words: message, .. }) => return Ok(Some(Outcome::Refused(message))),
            other => other?,
        };
        if response.is_ok() {
            return Ok(None);
        }
        let message = format!("{} answers the update with {}", self.client, status(&response));
        if response.is_conflict() {
            let why = "another writer has changed the name or the place of its ownership record";
            return Ok(Some(Outcome::Unknown(format!("{message}; {why}"))));
        }
        // If an empty update fails too, the error is not specific to this name.
        if edits.len() == 1 {
            self.client.prerequisites_hold(&batch.apex, &Update::default()).await?;
        }
        let message = format!("{message}; see the server's log, its update policy, and limits such as max-records");
        // BIND answers SERVFAIL both when a zone is full and during brief failures. An edit that replaces records may
        // be a failover, so report it as `Unknown`, which is retried sooner than `Refused`.
        let may_be_transient = response.code() == ResponseCode::ServFail && !edits.iter().all(Edit::only_adds);
        Ok(Some(if may_be_transient { Outcome::Unknown(message) } else { Outcome::Refused(message) }))
    }

    /// Checks that the server has stored all edits, and then deletes obsolete ownership records. Returns `None` on
    /// success.
    async fn confirm(&self, batch: &Batch, edits: &[Edit]) -> Result<Option<Outcome>, PublishError> {
        let mut expected = Update::default();
        for edit in edits {
            edit.require_result(&mut expected);
        }
        if !self.client.prerequisites_hold(&batch.apex, &expected).await? {
            let message = format!("{} accepts the update, but has other records afterwards", self.client);
            return Ok(Some(Outcome::Unknown(message)));
        }
        let cleanups: Vec<_> = edits.iter().filter_map(Edit::cleanup).collect();
        let is_clean = cleanups.is_empty() || self.send(batch, &cleanups).await?.is_ok();
        Ok((!is_clean).then(|| Outcome::Unknown(format!("{} keeps an old ownership record", self.client))))
    }

    /// Sends the edits, trying each applicable `CnameStrategy` until the server accepts the update.
    ///
    /// Servers differ when a CNAME replaces other records. Knot ignores the CNAME unless the update also deletes the
    /// name's RRSIG and NSEC records, but BIND refuses such deletions. Some servers refuse an update that adds the old
    /// records again as a [fallback](Edit::write_fallback), but those do not need one.
    async fn send(&self, batch: &Batch, edits: &[Edit]) -> Result<Response, PublishError> {
        let may_delete_dnssec = edits.iter().any(Edit::becomes_cname) && self.client.is_signed(&batch.apex).await?;
        let displaces = edits.iter().any(|edit| edit.displaced().next().is_some());
        for (has_fallback, deletes_dnssec) in [(true, true), (true, false), (false, true)] {
            if (displaces || !has_fallback) && (may_delete_dnssec || !deletes_dnssec) {
                let response = self.send_fenced(batch, edits, CnameStrategy { has_fallback, deletes_dnssec }).await?;
                if !matches!(response.code(), ResponseCode::Refused | ResponseCode::FormErr | ResponseCode::NotImp) {
                    return Ok(response);
                }
            }
        }
        self.send_fenced(batch, edits, CnameStrategy::default()).await
    }

    /// Sends one update, which fails as a whole if another site holds the publishing lease.
    async fn send_fenced(
        &self,
        batch: &Batch,
        edits: &[Edit],
        strategy: CnameStrategy,
    ) -> Result<Response, PublishError> {
        if !batch.leadership.may_repair() {
            return Err(PublishError::NotLeader);
        }
        let write = Write::begin(&*batch.leadership).await?;
        let mut update = self.fenced(&batch.apex, &write)?;
        self.require_view_claim(&batch.apex, &mut update).await?;
        for name in edits.iter().filter(|edit| strategy.deletes_dnssec && edit.becomes_cname()).map(Edit::owner) {
            update.delete(name, RecordType::RRSIG);
            update.delete(name, RecordType::NSEC);
        }
        for edit in edits {
            edit.write(&mut update);
            if strategy.has_fallback {
                edit.write_fallback(&mut update);
            }
        }
        let response = self.client.update(&batch.apex, &update).await?;
        if response.is_ok() {
            write.confirm();
        } else if response.is_conflict() {
            self.invalidate_view_claim(&batch.apex);
            write.check().await?;
        }
        Ok(response)
    }

    fn done(&self, apex: &OwnerName, Edit { result, .. }: &Edit) -> Outcome {
        self.cache().entry(apex.clone()).or_default().update_foreign_sets(result);
        Outcome::Done((!result.group.is_empty()).then(|| Box::new(result.clone())))
    }
}

fn set_outcomes(report: &mut ApplyReport, edits: &[Edit], outcome: impl Fn(&Edit) -> Outcome) {
    report.outcomes.extend(edits.iter().map(|edit| (edit.owner().clone(), outcome(edit))));
}

/// Splits edits into messages. Edits that touch the same name go into different messages, because a server tests all
/// prerequisites before the first operation.
fn messages(edits: &[Edit]) -> Vec<&[Edit]> {
    let (mut messages, mut names, mut start, mut size) = (Vec::new(), HashSet::new(), 0, 0);
    for (index, edit) in edits.iter().enumerate() {
        let mut alone = Update::default();
        edit.write(&mut alone);
        edit.write_fallback(&mut alone);
        if size + alone.size() > MAX_UPDATE || edit.names().any(|name| names.contains(name)) {
            messages.push(&edits[start..index]);
            (names, start, size) = (HashSet::new(), index, 0);
        }
        size += alone.size();
        names.extend(edit.names().cloned());
    }
    messages.push(&edits[start..]);
    messages.retain(|edits| !edits.is_empty());
    messages
}
