//! The additions to `mcdns`.

use mcdns::args::DnssecAction;

fn match_dnssec_action(this: &DnssecAction) { match this {
    DnssecAction::NewKey | DnssecAction::Adopt => {}
    _ => {}
} }
