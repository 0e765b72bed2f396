//! An operator makes one mistake at a time during rollovers, and later undoes it. No ready server may fail validation.

use proptest::{collection::vec, prelude::*};

use super::{Event, Marker, Membership, REPLICAS, SITES, Site, World, config, event};
use crate::dnssec::omitted::blocks_start;

#[derive(Debug, Clone)]
enum Mistake {
    /// The cluster is rebuilt, and installed with the original values.
    Rebuild,
    /// The chart is reinstalled with the original values. Helm leaves the Secret, the marker and the Sites.
    Reinstall,
    /// The same with the default values, which omit `dnssec`.
    DefaultValues,
    DeleteSecret,
    DeleteSites,
}

impl World {
    /// `unlinked` is what the site's values and providers make of it without a link.
    fn make(&mut self, site: usize, mistake: &Mistake, unlinked: Membership) {
        let own = &mut self.sites[site];
        match mistake {
            Mistake::Rebuild => *own = Site { unlinked: Some(unlinked), ..Site::new(site) },
            Mistake::Reinstall => own.replace_pods(),
            Mistake::DefaultValues => {
                own.replace_pods();
                own.omits_dnssec = true;
            }
            Mistake::DeleteSecret => own.set_secret(None),
            Mistake::DeleteSites => own.unlinked = Some(unlinked),
        }
    }

    /// Returns the sites with a ready replica that does not sign with the key of the DS. Every replica with keys counts
    /// as ready, although a real one also waits for its link.
    fn bogus_sites(&mut self) -> Vec<usize> {
        let is_bogus = |&site: &usize| {
            if self.sites[site].omits_dnssec {
                let host = self.sites[site].replicas[0].keeper.store.host.borrow();
                return !host.marker.as_deref().is_some_and(|text| blocks_start(&Marker::parse(text)));
            }
            (0..REPLICAS).any(|replica| {
                let _ = self.refresh(site, replica);
                self.keeper(site, replica).signing_keys().is_some_and(|keys| !keys.has(&self.ds))
            })
        };
        (0..SITES).filter(is_bogus).collect()
    }
}

fn mistake() -> impl Strategy<Value = Mistake> {
    use Mistake::{DefaultValues, DeleteSecret, DeleteSites, Rebuild, Reinstall};
    prop::sample::select(vec![Rebuild, Reinstall, DefaultValues, DeleteSecret, DeleteSites])
}

/// Events that are no mistakes, each with its site.
fn ordinary_events() -> impl Strategy<Value = Vec<(usize, Event)>> {
    let ordinary = event().prop_map(|event| match event {
        Event::Run(..) | Event::Deliver(_) | Event::ReplacePods | Event::ReadCds => event,
        _ => Event::Exchange,
    });
    vec((prop_oneof![Just(0), 0..SITES], ordinary), 0..25)
}

proptest! {
    #![proptest_config(config(30))]
    #[test]
    fn with_site_join_everywhere_no_ready_server_fails_validation(
        mistakes in vec((0..SITES, mistake(), ordinary_events()), 1..10),
    ) {
        let mut world = World::signed();
        for (site, mistake, events) in &mistakes {
            world.make(*site, mistake, Membership::Joining);
            for (at, event) in events {
                if !world.sites[*at].omits_dnssec {
                    world.apply(*at, event);
                }
                prop_assert!(world.bogus_sites().is_empty(), "after {:?}", mistake);
            }
            (world.sites[*site].unlinked, world.sites[*site].omits_dnssec) = (None, false);
            prop_assert!(world.bogus_sites().is_empty(), "after undoing {:?}", mistake);
            prop_assert!(world.converge(SITES).has(&world.ds));
        }
    }
}

#[test]
fn a_rebuilt_site_fails_validation_only_without_both_site_join_and_a_lease() {
    for (unlinked, expected) in [(Membership::Joining, &[][..]), (Membership::Excluded, &[]), (Membership::Alone, &[0])]
    {
        let mut world = World::signed();
        world.make(0, &Mistake::Rebuild, unlinked);
        assert_eq!(world.bogus_sites(), expected);
    }
}
