//! Metrics of linked sites.

use mcdns_model::Timestamp;

use crate::{
    Families,
    sites::{SiteContact, SiteSummary},
};

/// Appends the state of each site.
pub fn collect_sites(sites: &[SiteSummary], now: Timestamp, families: &mut Families) {
    for site in sites {
        let name = ("site", site.name.as_str());
        families
            .gauge("mcdns_site_up", "1 while a linked site has a report here, and is neither silent nor leaderless")
            .value(
                &[name, ("role", &site.role)],
                (site.contact == SiteContact::Heard && site.sequence.is_some()).into(),
            );
        let mut gauge = |metric: &str, help: &str, value: u64| _ = families.gauge(metric, help).value(&[name], value);
        gauge("mcdns_site_coordinator", "1 for the coordinator", site.coordinator.into());
        gauge("mcdns_site_report_refused", "1 while a site's newest report is refused", site.refusal.is_some().into());
        gauge("mcdns_site_differences", "Topics in which a site has other settings", site.differences.len() as u64);
        gauge(
            "mcdns_site_config_conflicts",
            "A site's objects that a newer copy supersedes",
            site.superseded.len() as u64,
        );
        gauge(
            "mcdns_site_config_diverged",
            "A site's objects that apply there although another site has a newer copy",
            site.diverged.len() as u64,
        );
        if let Some(age) = site.report_age(now) {
            gauge("mcdns_site_report_age_seconds", "Age of a site's last report; an idle site writes none", age);
        }
        let mut publishing =
            families.gauge("mcdns_site_publishing", "1 for the site that writes a zone, 0 for a standby");
        for (zones, value) in [(&site.publishes, 1), (&site.standby, 0)] {
            for one in zones {
                publishing.value(&[name, ("publisher", &one.publisher), ("zone", &one.zone)], value);
            }
        }
    }
}

/// Appends the number of times that merging site reports stopped before it converged.
pub(crate) fn collect_unconverged(count: u64, families: &mut Families) {
    let help = "Merges of site reports that stopped with work left";
    families.counter("mcdns_site_unsettled_total", help).value(&[], count);
}
