//! Keeps the link of a deleted Site in force, because only `mcdns unlink` ends a link.
//!
//! A *link* is the contents of a Site object. Its *epoch* is a number that increases when that site is linked anew. A
//! site repeats its links in the header of its report, so a Pod without state knows them too. `mcdns unlink` records
//! the end of a link on each host's own Site before it deletes anything.
//!
//! The header omits how to connect to a server if its proxy URL has a password. A new Pod then needs the Site object to
//! reach that server.

use std::collections::BTreeMap;

use mcdns_model::{
    report::SiteReport,
    site::{Link, Links, SiteName},
};

/// The links that a replica has seen, and those that have ended.
#[derive(Debug, Clone, Default)]
pub struct LinkMemory {
    /// The last known version of each link.
    known: Links,
    /// The last unlinked epoch of each site.
    ended: BTreeMap<SiteName, u64>,
    /// The author of the last report, and the links in it.
    reported: Option<(SiteName, Links)>,
}

impl LinkMemory {
    /// Starts with the links from the state directory.
    pub fn new(saved: Links) -> Self {
        Self { known: saved, ..Self::default() }
    }

    /// The name of this site, if its report has links.
    pub fn name(&self) -> Option<&SiteName> {
        self.reported.as_ref().filter(|(_, links)| !links.is_empty()).map(|(name, _)| name)
    }

    /// Records a version of this site's report. Returns whether [`LinkMemory::complete`] may give another result.
    pub fn note_report(&mut self, report: &SiteReport) -> bool {
        let Some(header) = &report.site else {
            // The leader has seen an unlink that this replica may have missed.
            let before = std::mem::take(self);
            return before.reported.is_some() || !before.known.is_empty();
        };
        let has_ended = self.note_ended(&header.unlinked);
        if self.reported.as_ref().is_some_and(|(name, links)| *name == header.name && *links == header.links) {
            return has_ended;
        }
        if self.known.get(&header.name).is_some_and(|own| own.epoch < header.epoch) {
            self.known.clear();
        }
        self.known.extend(header.links.clone());
        self.reported = Some((header.name.clone(), header.links.clone()));
        true
    }

    /// Returns the links that apply. `links` has those whose Site objects exist; this adds the remembered links whose
    /// Site was deleted without `mcdns unlink`.
    pub fn complete(&mut self, own: &str, mut links: Links) -> Links {
        let Some(own_link) = links.get(own).or(self.known.get(own)).cloned() else { return links };
        self.note_ended(&own_link.unlinked);
        if own_link.unlinked.get(own) >= Some(&own_link.epoch) {
            self.known.clear();
            return Links::new();
        }
        self.known.retain(|name, link| self.ended.get(name) < Some(&link.epoch));
        // A site that was linked anew keeps nothing of its former link.
        if self.known.get(own).is_some_and(|known| known.epoch == own_link.epoch) {
            for (name, link) in std::mem::take(&mut self.known) {
                links.entry(name).or_insert(Link { is_deleted: true, ..link });
            }
        }
        self.known.clone_from(&links);
        links
    }

    /// Returns whether any of these unlinks is new.
    fn note_ended(&mut self, unlinked: &BTreeMap<SiteName, u64>) -> bool {
        let mut is_new = false;
        for (name, epoch) in unlinked {
            if self.ended.get(name) < Some(epoch) {
                self.ended.insert(name.clone(), *epoch);
                is_new = true;
            }
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::site::SiteHeader;

    use super::*;

    const ALL: [&str; 3] = ["factory", "ohio", "tokyo"];

    fn links(names: &[&str], epoch: u64) -> Links {
        names.iter().map(|name| ((*name).into(), Link { epoch, ..Link::default() })).collect()
    }

    fn report() -> SiteReport {
        let header = SiteHeader { name: "ohio".into(), epoch: 1, links: links(&ALL, 1), ..SiteHeader::default() };
        SiteReport { site: Some(header), ..SiteReport::default() }
    }

    /// A running replica, a restarted one, and one without state.
    fn replicas() -> [LinkMemory; 3] {
        let mut all = [LinkMemory::default(), LinkMemory::new(links(&ALL, 1)), LinkMemory::default()];
        all[0].complete("ohio", links(&ALL, 1));
        assert!(all[2].note_report(&report()) && !all[2].note_report(&report()));
        all
    }

    #[test]
    fn deleted_sites_stay_in_force_until_they_return() {
        for left in [&ALL[1..], &ALL[..2], &["factory", "tokyo"], &[]] {
            for mut memory in replicas() {
                let found = memory.complete("ohio", links(left, 1));
                assert_eq!(ALL.map(|name| found[name].is_deleted), ALL.map(|name| !left.contains(&name)));
                assert_eq!(memory.complete("ohio", links(&ALL, 1)), links(&ALL, 1));
            }
        }
    }

    #[test]
    fn an_unlink_ends_a_link_even_if_a_late_report_repeats_it() {
        for (leaving, remaining) in [("tokyo", 2), ("ohio", 0)] {
            for mut memory in replicas() {
                let mut left = links(&ALL[..2], 1);
                left.get_mut("ohio").unwrap().unlinked.insert(leaving.into(), 1);
                assert_eq!(memory.complete("ohio", left).len(), remaining);
                memory.note_report(&report());
                assert_eq!(memory.complete("ohio", Links::new()).len(), remaining);
            }
        }
    }

    #[test]
    fn a_replica_that_missed_the_unlink_of_its_site_keeps_no_link() {
        for mut memory in replicas() {
            assert_eq!(memory.clone().complete("ohio", links(&["ohio"], 2)).len(), 1);
            assert!(memory.note_report(&SiteReport::default()));
            assert!(memory.complete("ohio", Links::new()).is_empty());
        }
    }
}
