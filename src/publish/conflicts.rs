//! Checks desired records against a provider's limits, so that `mcdns check` can warn of records that would be omitted
//! or altered.

use mcdns_engine::ServedView;
use mcdns_model::check::Finding;

use crate::{
    Destination, NamesToPublish,
    delegation::{Cuts, written_zones},
    levels::OmittedLevels,
    notices::{self, Notice, NoticesByName},
};

/// Finds the conflicts between a view and the limits of a publisher (an entry of `publish.to`), without contacting the
/// provider.
pub fn conflicts(destination: &Destination, view: &ServedView<'_>, omitted: &OmittedLevels) -> Vec<Finding> {
    let (publisher, mut findings) = (&destination.publisher, Vec::new());
    for apex in &written_zones(destination) {
        let (limits, cuts, mut found) = (publisher.limits(apex), Cuts::of(destination, apex), NoticesByName::new());
        let names = NamesToPublish(view, destination.empty_levels, omitted)
            .routed(apex, None)
            .filter(|_| !cuts.delegations_only);
        for name in names.into_iter().flatten() {
            let notices = match name.fit(publisher.capabilities()) {
                Ok(mut fitted) => {
                    limits.displace_private_addresses(&mut fitted);
                    limits.raise_ttls(&mut fitted).into_iter().chain(limits.private_address_notice(&fitted)).collect()
                }
                Err(refusal) => vec![Notice::Unsupported(refusal.why)],
            };
            found.insert(name.wanted.owner, notices);
        }
        if limits.is_private == Some(true) {
            found.extend(cuts.zones.into_iter().map(|cut| (cut, vec![Notice::PrivateDelegation])));
        }
        findings.extend(notices::findings(&found, publisher.name(), apex));
    }
    findings
}
