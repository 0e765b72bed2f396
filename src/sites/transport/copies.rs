//! Selects the version of one site's report that this replica uses.
//!
//! Every server stores a copy of the report, and a copy can be outdated or damaged. The newest valid copy wins. If its
//! author was restored from a backup, the objects that it has lost are added from older copies.
//!
//! The *author* is the site that wrote the report, and an *entry* is what it says about one object. The author's *link*
//! is its Site object, whose *epoch* increases when the site is linked anew.

use std::{cmp::Reverse, mem::take, sync::Arc};

use mcdns_model::{
    collections::{SortedMap, StableSort as _},
    site::{Link, Links, SiteName, SiteRole},
};

use crate::{
    SiteEvent,
    facts::admit,
    report::{COPY_NAME, ENTRIES_PER_SHARD, Encoded, Objects, Reader, Version, shard_limit},
};

/// The copies of one site's report at all servers, within one epoch.
#[derive(Debug)]
pub(super) struct ReportCopies {
    author: SiteName,
    link: Link,
    /// The sequence number and contents of the copy at each server.
    by_server: SortedMap<SiteName, (u64, Result<Encoded, String>)>,
    accepted: AcceptedCopy,
    refusal: Option<String>,
    /// A copy or the link has changed since the last selection.
    is_changed: bool,
    /// The Site object has changed, so the accepted version must be checked against its limits again.
    is_link_changed: bool,
}

/// The accepted version, kept as a separate copy so that its object names do not depend on the server that supplied it.
#[derive(Debug, Clone)]
struct AcceptedCopy {
    objects: Objects,
    reader: Reader,
}

impl AcceptedCopy {
    fn new(objects: Objects) -> Self {
        Self { objects, reader: Reader::new(COPY_NAME) }
    }
}

impl ReportCopies {
    pub(super) fn new(author: &SiteName, link: &Link, saved: Objects) -> Self {
        let mut accepted = AcceptedCopy::new(saved);
        let version = accepted.reader.read(&accepted.objects).ok().flatten();
        if version.and_then(|version| Some(version.report.site.as_ref()?.epoch)) != Some(link.epoch) {
            accepted = AcceptedCopy::new(Objects::new());
        }
        Self {
            author: author.clone(),
            link: link.clone(),
            by_server: SortedMap::new(),
            accepted,
            refusal: None,
            is_changed: true,
            is_link_changed: true,
        }
    }

    pub(super) fn epoch(&self) -> u64 {
        self.link.epoch
    }

    pub(super) fn author_is_server(&self) -> bool {
        self.link.role == SiteRole::Server
    }

    /// The sequence number of the accepted version.
    pub(super) fn sequence(&self) -> Option<u64> {
        self.accepted.reader.latest().map(|report| report.sequence)
    }

    /// Updates the author's link, and drops the copies at servers that are no longer linked.
    pub(super) fn set_link(&mut self, link: &Link, links: &Links) {
        let servers = self.by_server.len();
        self.by_server.retain(|server, _| links.contains_key(server));
        self.link.has_reported = link.has_reported;
        self.is_link_changed |= self.link != *link;
        self.is_changed |= self.is_link_changed || servers != self.by_server.len();
        self.link.clone_from(link);
    }

    /// Replaces the copy at one server. A copy from another epoch is ignored; a damaged one is kept as an error.
    pub(super) fn set(&mut self, server: &SiteName, objects: &Objects, name: &str) {
        self.is_changed = true;
        self.by_server.remove(server);
        let Some(index) = objects.get(name) else { return };
        let copy = Encoded::read(objects, name).map_err(|error| error.to_string());
        if !copy.as_ref().is_ok_and(|copy| copy.header().is_none_or(|header| header.epoch != self.link.epoch)) {
            self.by_server.insert(server.clone(), (index.sequence.try_into().unwrap_or_default(), copy));
        }
    }

    /// Accepts the newest valid copy. If a newer copy is invalid, this also emits `SiteEvent::Refused`.
    pub(super) fn select_newest(&mut self, events: &mut Vec<SiteEvent>) {
        if !take(&mut self.is_changed) {
            return;
        }
        let mut copies: Vec<_> = self.by_server.iter().collect();
        copies.stable_sort_by_key(|(_, (sequence, _))| Reverse(*sequence));
        let mut version = None;
        let mut failure = None;
        let mut has_valid_copy = false;
        for (server, (sequence, copy)) in copies {
            let result = match copy {
                Ok(copy) if Some(*sequence) > self.sequence() => self.validate(copy, self.accepted.clone()),
                Ok(_) => {
                    has_valid_copy |= Some(*sequence) == self.sequence();
                    continue;
                }
                Err(reason) => Err(reason.clone()),
            };
            match result {
                Ok((accepted, new)) => {
                    self.accepted = accepted;
                    version = Some(new);
                    has_valid_copy = true;
                }
                Err(reason) => {
                    failure = failure.or_else(|| Some((*sequence, format!("{reason} (the copy at {server})"))));
                }
            }
        }
        self.add_lost_entries(&mut version);
        // An invalid copy is harmless if another server has a valid one that is at least as new.
        let failure = failure.filter(|(sequence, _)| !has_valid_copy || Some(*sequence) > self.sequence());
        let mut refusal = failure.map(|(_, reason)| reason);
        if (take(&mut self.is_link_changed) || self.refusal.is_some())
            && version.is_none()
            && refusal.is_none()
            && let Some(report) = self.accepted.reader.latest()
        {
            refusal = admit(&self.link, report).err();
            version = refusal.is_none().then(|| Version { report: Arc::clone(report), objects: Vec::new() });
        }
        // A report event clears the refusal, so an unchanged refusal must be repeated after one.
        let new_refusal = if version.is_some() || refusal != self.refusal { refusal.clone() } else { None };
        events.extend(version.map(|version| SiteEvent::Report(self.author.clone(), version)));
        events.extend(new_refusal.map(|reason| SiteEvent::Refused(self.author.clone(), reason)));
        self.refusal = refusal;
    }

    /// Adds the entries that a restored author has lost, from copies with a lower sequence number.
    fn add_lost_entries(&mut self, version: &mut Option<Version>) {
        for copy in self.by_server.values().filter_map(|(_, copy)| copy.as_ref().ok()) {
            if let Some(latest) = self.accepted.reader.latest()
                && copy.sequence() < latest.sequence
                && copy.has_newer_lists(latest)
                && admit(&self.link, latest).is_ok()
                && let Ok((_, older)) = self.validate(copy, AcceptedCopy::new(Objects::new()))
                && let Some(Version { report, objects }) = self.accepted.reader.complete(&older.report)
            {
                let earlier = version.take().into_iter().flat_map(|version| version.objects);
                *version = Some(Version { report, objects: earlier.chain(objects).collect() });
            }
        }
    }

    /// Validates a copy, and returns `next` with that copy applied. A refused copy changes nothing.
    fn validate(&self, copy: &Encoded, mut next: AcceptedCopy) -> Result<(AcceptedCopy, Version), String> {
        if copy.header().is_none_or(|header| header.name != self.author) {
            return Err("it has the name of another site".to_owned());
        }
        let shards = shard_limit(self.link.role);
        if copy.shard_count() > shards {
            return Err(format!("it has more than {shards} shards"));
        }
        next.objects.extend(copy.plan_copy(&next.objects).unwrap_or_default());
        let version = next.reader.read(&next.objects).map_err(|error| error.to_string())?.ok_or("it is outdated")?;
        if version.report.shards.iter().map(|shard| shard.len()).sum::<usize>() > shards * ENTRIES_PER_SHARD {
            return Err(format!("it has more than {} entries", shards * ENTRIES_PER_SHARD));
        }
        admit(&self.link, &version.report)?;
        Ok((next, version))
    }
}
