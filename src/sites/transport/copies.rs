//! Chooses the newest acceptable copy of one site's report, and completes it from the other copies.

use std::{cmp::Reverse, collections::BTreeMap, mem::take, sync::Arc};

use mcdns_api::site::{AGENT_SHARDS, SERVER_SHARDS};
use mcdns_model::site::{Link, Links, SiteName, SiteRole};
use mcdns_report::{COPY_NAME, ENTRIES_PER_SHARD, Encoded, Objects, Reader, Version};

use crate::{SiteEvent, facts::admit};

/// The copies of one report in one epoch.
#[derive(Debug)]
pub(super) struct Copies {
    author: SiteName,
    link: Link,
    /// The sequence number and contents of the copy at each server.
    by_server: BTreeMap<SiteName, (u64, Result<Encoded, String>)>,
    accepted: Accepted,
    refusal: Option<String>,
    is_changed: bool,
    /// The accepted version must be checked against new permissions.
    is_link_changed: bool,
}

/// This replica's own copy. Its slots do not depend on which server a version came from.
#[derive(Debug, Clone)]
struct Accepted {
    objects: Objects,
    reader: Reader,
}

impl Accepted {
    fn new(objects: Objects) -> Self {
        Self { objects, reader: Reader::new(COPY_NAME) }
    }
}

impl Copies {
    pub(super) fn new(author: &SiteName, link: &Link, saved: Objects) -> Self {
        let mut accepted = Accepted::new(saved);
        let version = accepted.reader.read(&accepted.objects).ok().flatten();
        if version.and_then(|version| Some(version.report.site.as_ref()?.epoch)) != Some(link.epoch) {
            accepted = Accepted::new(Objects::new());
        }
        Self {
            author: author.clone(),
            link: link.clone(),
            by_server: BTreeMap::new(),
            accepted,
            refusal: None,
            is_changed: true,
            is_link_changed: true,
        }
    }

    pub(super) fn epoch(&self) -> u64 {
        self.link.epoch
    }

    pub(super) fn is_of_server(&self) -> bool {
        self.link.role == SiteRole::Server
    }

    /// The sequence number of the accepted version.
    pub(super) fn sequence(&self) -> Option<u64> {
        self.accepted.reader.latest().map(|report| report.sequence)
    }

    pub(super) fn set_link(&mut self, link: &Link, links: &Links) {
        let servers = self.by_server.len();
        self.by_server.retain(|server, _| links.contains_key(server));
        self.link.has_reported = link.has_reported;
        self.is_link_changed |= self.link != *link;
        self.is_changed |= self.is_link_changed || servers != self.by_server.len();
        self.link.clone_from(link);
    }

    pub(super) fn set(&mut self, server: &SiteName, objects: &Objects, name: &str) {
        self.is_changed = true;
        self.by_server.remove(server);
        let Some(index) = objects.get(name) else { return };
        let copy = Encoded::read(objects, name).map_err(|error| error.to_string());
        if !copy.as_ref().is_ok_and(|copy| copy.header().is_none_or(|header| header.epoch != self.link.epoch)) {
            self.by_server.insert(server.clone(), (index.sequence.try_into().unwrap_or_default(), copy));
        }
    }

    /// Accepts the newest copy that can be accepted, and refuses any that is newer than that.
    pub(super) fn choose(&mut self, events: &mut Vec<SiteEvent>) {
        if !take(&mut self.is_changed) {
            return;
        }
        let mut copies: Vec<_> = self.by_server.iter().collect();
        copies.sort_by_key(|(_, (sequence, _))| Reverse(*sequence));
        let (mut version, mut failure, mut is_intact) = (None, None, false);
        for (server, (sequence, copy)) in copies {
            let result = match copy {
                Ok(copy) if Some(*sequence) > self.sequence() => self.accept(copy, self.accepted.clone()),
                Ok(_) => {
                    is_intact |= Some(*sequence) == self.sequence();
                    continue;
                }
                Err(why) => Err(why.clone()),
            };
            match result {
                Ok((accepted, new)) => (self.accepted, version, is_intact) = (accepted, Some(new), true),
                Err(why) => failure = failure.or_else(|| Some((*sequence, format!("{why} (the copy at {server})")))),
            }
        }
        self.complete(&mut version);
        let failure = failure.filter(|(sequence, _)| !is_intact || Some(*sequence) > self.sequence());
        let mut refusal = failure.map(|(_, why)| why);
        if (take(&mut self.is_link_changed) || self.refusal.is_some())
            && version.is_none()
            && refusal.is_none()
            && let Some(report) = self.accepted.reader.latest()
        {
            refusal = admit(&self.link, report).err();
            version = refusal.is_none().then(|| Version { report: Arc::clone(report), objects: Vec::new() });
        }
        let new_refusal = refusal.clone().filter(|_| version.is_some() || refusal != self.refusal);
        events.extend(version.map(|version| SiteEvent::Report(self.author.clone(), version)));
        events.extend(new_refusal.map(|why| SiteEvent::Refused(self.author.clone(), why)));
        self.refusal = refusal;
    }

    /// Adds the entries that a restored author has forgotten, and that are still in a copy with a lower number.
    fn complete(&mut self, version: &mut Option<Version>) {
        for copy in self.by_server.values().filter_map(|(_, copy)| copy.as_ref().ok()) {
            if let Some(latest) = self.accepted.reader.latest()
                && copy.sequence() < latest.sequence
                && copy.has_newer_lists(latest)
                && admit(&self.link, latest).is_ok()
                && let Ok((_, skipped)) = self.accept(copy, Accepted::new(Objects::new()))
                && let Some(Version { report, objects }) = self.accepted.reader.complete(&skipped.report)
            {
                let earlier = version.take().into_iter().flat_map(|version| version.objects);
                *version = Some(Version { report, objects: earlier.chain(objects).collect() });
            }
        }
    }

    /// Checks a copy, and advances `next` to it. A refused one leaves no trace.
    fn accept(&self, copy: &Encoded, mut next: Accepted) -> Result<(Accepted, Version), String> {
        if copy.header().is_none_or(|header| header.name != self.author) {
            return Err("it has the name of another site".to_owned());
        }
        let shards = if self.is_of_server() { SERVER_SHARDS } else { AGENT_SHARDS };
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
