//! Gaps: data that a server has not read yet, and the actions that each gap forbids.
//!
//! A server may *deny* a name (answer NXDOMAIN) or delete a published record only if it has read the source and found
//! the name absent. A test compares the table in `docs/internals/unknown-is-not-absent.md` with [`Permissions::of`].
//!
//! A site's *report* is the copy of its clusters' data that its leader writes for the other replicas and linked sites.
//!
//! Report a new gap in a source's `SourceStatus::gaps`, or in `state/gaps.rs`.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use mcdns_dns::OwnerName;

/// Something that a server does not know. The strings are only for messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Gap {
    /// A member or a Nacos server was never read, such as `member ohio`. The objects that a rebuilt site had before count
    /// too, while another server holds them.
    Upstream(String),
    /// A file of the federation directory existed at startup, and was never read.
    File(String),
    /// The master file or the dynamic records of the zone with this apex were never read.
    Zone(OwnerName, String),
    /// The Site objects cannot be listed, or another server has a newer report of this site.
    Sites,
    /// The objects of one kind in one cluster are unknown: they have not been read, and neither the state directory nor
    /// a site report has them.
    List(String),
    /// The site has `site.join`, and is not linked yet.
    Link,
    /// The report of another server site has been missing since startup.
    ServerReport,
    /// Another server rejects this site's token, and its reports do not arrive.
    Token,
    /// The DNSSEC keys have not been compared with the other sites.
    Keys,
    /// A starting server is not linked, but one of its providers may have the lease record with which linked sites take
    /// turns to publish. This site would then be a rebuilt one that lacks their names.
    Lease {
        /// False while the providers are being read.
        is_found: bool,
    },
    /// The settings of a starting server may omit `dnssec` for a zone that its linked site has signed.
    Signing {
        /// False while the signed and the served zones are being read.
        is_omitted: bool,
        /// Whether the server may write its site report. True once it is known that no zone of this site's host cluster
        /// is affected, although a zone of another site may be.
        may_report: bool,
    },
    /// The host cluster has never been read completely, not even before a restart.
    InitialSync,
    /// The sources have not been read since startup, and may have names that the saved state lacks.
    Resync,
    /// The controller's initial sync is incomplete; see [`Role::may_publish`](crate::Role::may_publish).
    WriteGate,
    /// The first health checks are running, so the known results may be from before startup.
    Probes,
    /// The first look-ups of host names are running, so names that lead to them have no addresses yet.
    Lookups,
    /// Another server may have set a cordon, a failback delay or a pin while this site was down.
    CurrentReports,
    /// The server is still in its first wait for the sources and the health checks.
    Startup,
    /// No name has an address yet. Such a replica must not replace one that answers.
    Addresses,
    /// The server started without saved objects.
    SavedState,
}

/// Something that a [`Gap`] can forbid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Answer NXDOMAIN instead of SERVFAIL for an unknown name.
    Deny,
    /// Transfer a zone whose serial this server assigns alone.
    Transfer,
    /// As the leader, assign the serials under which all replicas transfer new content.
    AssignSerials,
    /// Start the publishers.
    Publish,
    /// Change a published name in any other way than by withdrawing targets.
    AddTargets,
    /// Delete a published name that the server does not know.
    Delete,
}

/// Whether a server that has its zones and their keys should get queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Readiness {
    Ready,
    /// Not ready, only because of [`Gap::Addresses`]. [`Status`](crate::Status) shows that as `waits_for_addresses`.
    AwaitsAddresses,
    /// Not ready, for this reason.
    Unready(&'static str),
}

/// What a server may do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Permissions {
    pub(crate) readiness: Readiness,
    /// The zones in which denials, transfers and new serials stop even if they are allowed elsewhere.
    pub(crate) incomplete_zones: BTreeSet<OwnerName>,
    /// One bit for each [`Action`].
    forbidden: u8,
}

impl Permissions {
    /// Decides what a server with these gaps may do.
    pub(crate) fn of<'a>(gaps: impl IntoIterator<Item = &'a Gap>) -> Self {
        use Action::{AddTargets, AssignSerials, Delete, Deny, Publish, Transfer};

        let gaps: Vec<&Gap> = gaps.into_iter().collect();
        let (mut forbidden, mut incomplete_zones) = (0, BTreeSet::new());
        for gap in &gaps {
            let actions: &[Action] = match gap {
                Gap::Upstream(_) => &[Delete],
                // The unread file may define addresses or a policy for any name.
                Gap::File(_) => &[Deny, Transfer, AssignSerials, Publish, Delete],
                Gap::Zone(apex, _) => {
                    incomplete_zones.insert(apex.clone());
                    &[Delete]
                }
                Gap::Sites => &[Deny, Transfer, AssignSerials, Publish, AddTargets, Delete],
                // Publishers may run, because they replace only the targets that the engine knows.
                Gap::List(_) => &[Deny, Transfer, AssignSerials, Delete],
                // The missing server may define a TrafficPolicy for any name, which could exclude a new target.
                Gap::Link | Gap::ServerReport => &[AddTargets],
                // Every site may have this gap at once, so failovers must still reach secondaries and providers.
                Gap::Token => &[Deny, Delete],
                Gap::InitialSync => &[Deny, Transfer],
                Gap::Resync => &[Deny],
                Gap::WriteGate => &[AssignSerials, Publish],
                Gap::Probes => &[Publish],
                Gap::CurrentReports => &[Transfer, AssignSerials, Publish, AddTargets],
                Gap::Addresses => &[AssignSerials],
                Gap::Keys | Gap::Lease { .. } | Gap::Signing { .. } | Gap::Lookups | Gap::Startup | Gap::SavedState => {
                    &[]
                }
            };
            forbidden = actions.iter().fold(forbidden, |bits, action| bits | action.bit());
        }
        Self { readiness: readiness(&gaps), incomplete_zones, forbidden }
    }

    pub(crate) fn allows(&self, action: Action) -> bool {
        self.forbidden & action.bit() == 0
    }
}

/// If several reasons apply, the first one is reported.
fn readiness(gaps: &[&Gap]) -> Readiness {
    let has = |gap: Gap| gaps.contains(&&gap);
    Readiness::Unready(if has(Gap::Link) {
        "this site has site.join and is not linked; run `mcdns link CONTEXT...`"
    } else if has(Gap::ServerReport) {
        "the report of another server site is missing"
    } else if has(Gap::SavedState) && has(Gap::Sites) {
        "the Sites or the latest report of this linked site have never been read"
    } else if has(Gap::SavedState) && gaps.iter().any(|gap| matches!(gap, Gap::File(_))) {
        // The unread file may define the primary cluster or the policy of any name, so this server must not replace a
        // working replica.
        "a file of the federation directory has never been read"
    } else if has(Gap::Addresses) && gaps.iter().any(|gap| matches!(gap, Gap::List(_))) {
        "no name has a known address, and some objects have not been read"
    } else if has(Gap::Keys) {
        "the DNSSEC keys have not been compared with the other sites yet"
    } else if has(Gap::Lease { is_found: true }) {
        "linked sites have a publishing lease, but this site is not linked; run `mcdns link CONTEXT...`"
    } else if gaps.iter().any(|gap| matches!(gap, Gap::Signing { is_omitted: true, .. })) {
        "the settings omit dnssec for a zone that this site has signed; restore it, or set dnssec.enabled to false"
    } else if has(Gap::CurrentReports) {
        "the current report of another server site has not arrived yet"
    } else if has(Gap::Startup) && has(Gap::Probes) {
        "the first health checks have not ended"
    } else if has(Gap::Lookups) {
        "the first look-ups of host names have not ended"
    } else if has(Gap::Startup) {
        "the saved state has not been compared with the sources yet"
    } else if has(Gap::Lease { is_found: false }) {
        "the providers have not been checked for a publishing lease yet"
    } else if gaps.iter().any(|gap| matches!(gap, Gap::Signing { .. })) {
        "the list of signed zones has not been compared with the settings yet"
    } else {
        return if has(Gap::Addresses) { Readiness::AwaitsAddresses } else { Readiness::Ready };
    })
}

impl Action {
    fn bit(self) -> u8 {
        1 << self as u8
    }
}

impl Gap {
    /// Names what was never read, for the gaps that forbid [`Action::Delete`].
    pub(crate) fn unread_part(&self) -> Option<&str> {
        match self {
            Self::Upstream(part) | Self::File(part) | Self::Zone(_, part) | Self::List(part) => Some(part),
            Self::Sites | Self::Token => Some("the linked sites"),
            _ => None,
        }
    }
}
