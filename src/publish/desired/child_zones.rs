//! Adjusts the delegation of a child zone that is also hosted at the provider.
//!
//! The NS records that mcdns computes name mcdns's servers, but the published records must name the provider's.

use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_plan::{CurrentZone, Ownership, WantedName};

use crate::{config::ZoneConfig, delegation::is_cut, notices::Notice};

/// How the provider serves the child zone at `cut`.
pub(crate) enum ProviderServers {
    /// The delegation points at these servers, and needs no glue.
    Public { cut: OwnerName, servers: Vec<OwnerName> },
    /// The parent or the child is a private zone. A delegation could then point only at mcdns, which clients may not
    /// reach, so it is created only if the `delegate` setting lists the zone. An existing delegation may be in use, and
    /// is kept up to date.
    Private { cut: OwnerName },
    /// The child zone cannot be found at the provider. Contains the error message.
    Unknown(String),
}

impl ProviderServers {
    /// Adapts the NS records or the glue of the delegation. The error says why the name must stay as it is.
    pub(super) fn apply(
        self,
        wanted: &mut WantedName,
        zone: &ZoneConfig,
        current: &CurrentZone,
    ) -> Result<Option<Notice>, String> {
        match self {
            Self::Public { cut, servers } => {
                let data: Vec<Box<[u8]>> = servers.iter().map(|server| server.as_wire().into()).collect();
                let is_needed = wanted.owner == cut && !data.is_empty();
                wanted.rrsets = is_needed.then(|| Rrset::new(RecordType::NS, wanted.ttl, data)).into_iter().collect();
            }
            Self::Private { cut } if zone.cuts.zones.contains(&cut) => {}
            Self::Private { cut } => {
                let is_ours = |name| current.names.get(name).is_some_and(|one| one.ownership == Ownership::Ours);
                let may_exist = is_cut(current, &cut) || current.unreadable.contains_key(&cut);
                if may_exist && (is_ours(&cut) || is_ours(&wanted.owner)) {
                    return Ok((wanted.owner == cut).then_some(Notice::UnrequestedDelegation));
                }
                wanted.rrsets.clear();
            }
            Self::Unknown(why) => return Err(why),
        }
        Ok(None)
    }
}
