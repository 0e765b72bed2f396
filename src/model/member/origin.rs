//! Chooses whose data about a member counts.
//!
//! A server may know a member's objects from several places. The first that has any applies:
//!
//! 1. The best [`Offer`]. A server first chooses for each list, the objects of one kind in one cluster, between its own
//!    data and its site's report. It then chooses for each cluster between that result and the reports of linked sites.
//! 2. The statuses of record objects, which show the load balancers as the leader last saw them.
//! 3. The DNSEndpoints that mcdns wrote earlier, while no member at all has been read.
//!
//! Otherwise the objects are unknown, which is not the same as absent.

use std::cmp::Reverse;

use crate::{Timestamp, identity::SiteName};

/// How well a server knows a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ListState {
    /// The list was read completely, and is being watched.
    Current,
    /// It was read completely, perhaps before a restart, but cannot be read now.
    Stale,
    /// It has never been read.
    Unread,
}

/// Who has data about a member. Of equally good offers, the first in this order wins: it has the least delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DataOrigin<'a> {
    /// This server, from a running watch, an interrupted one, or the state directory.
    Local,
    /// The report that the leader of this site has written.
    OwnReport,
    /// The report of a site.
    Site(&'a SiteName),
}

/// How recent data is, the oldest first. Offers that are compared use only one of the two middle variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recency {
    /// Nothing dates it.
    Unknown,
    /// It last changed at this sequence number of the site's report, so that no clocks are compared.
    Sequence(u64),
    /// Its site saw the member as Ready until this time.
    ReadyUntil(Timestamp),
    /// It is being kept up to date.
    Now,
}

/// The quality of some data about a member.
#[derive(Debug, Clone, Copy)]
pub struct Offer<'a> {
    /// Who has it.
    pub origin: DataOrigin<'a>,
    /// It has only the object that lists the member, and nothing from the member itself.
    pub is_unobserved: bool,
    /// Some kind or namespace is missing.
    pub is_partial: bool,
    /// Whether it is current, stale or unread.
    pub state: ListState,
    /// How recent it is.
    pub recency: Recency,
    /// It comes from an agent, which is trusted less than a server.
    pub is_agent: bool,
}

impl<'a> Offer<'a> {
    /// Returns an offer of one whole list that cannot be read now.
    pub fn stale(origin: DataOrigin<'a>, recency: Recency) -> Self {
        Self { origin, is_unobserved: false, is_partial: false, state: ListState::Stale, recency, is_agent: false }
    }

    /// Returns a key by which the best data comes first, wherever it is from.
    pub fn rank(&self) -> impl Ord + use<> {
        (self.is_unobserved, self.is_partial, self.state, Reverse(self.recency), self.is_agent)
    }
}

/// Returns whose data counts; `None` if nobody has any.
pub fn choose<'a>(offers: impl IntoIterator<Item = Offer<'a>>) -> Option<DataOrigin<'a>> {
    Some(offers.into_iter().min_by_key(|offer| (offer.rank(), offer.origin))?.origin)
}

#[cfg(test)]
mod tests {
    use super::{DataOrigin::*, *};

    #[test]
    fn the_report_replaces_only_older_local_data() {
        let reported = Offer::stale(OwnReport, Recency::Sequence(5));
        let local = |sequence| Offer::stale(Local, Recency::Sequence(sequence));
        assert_eq!([4, 5].map(|at| choose([reported, local(at)])), [Some(OwnReport), Some(Local)]);
        assert_eq!(choose([]), None);
    }

    #[test]
    fn complete_data_outranks_current_data_and_a_server_an_agent() {
        let tokyo = SiteName::from("tokyo");
        let current = Offer { state: ListState::Current, ..Offer::stale(Local, Recency::Now) };
        let stale = Offer::stale(Site(&tokyo), Recency::ReadyUntil(Timestamp(1)));
        assert_eq!(choose([stale, current]), Some(Local));
        assert_eq!(choose([stale, Offer { is_partial: true, ..current }]), Some(Site(&tokyo)));
        let of_server = Offer { origin: Site(&tokyo), ..current };
        assert_eq!(choose([of_server, Offer { is_agent: true, ..current }]), Some(Site(&tokyo)));
    }
}
