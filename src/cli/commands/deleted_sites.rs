//! Finds the Site objects that were deleted without `mcdns unlink`.
//!
//! Deleting a Site does not end its link: the Pods keep using a copy in the header of their *report*, the SiteReport
//! that the leader stores in the host. `link` and `unlink` read those copies, so that they see the same links as the
//! Pods.

use anyhow::Result;
use mcdns_control::link::{Host, Site, SiteObjects, has_unlinked};
use mcdns_model::site::SiteHeader;
use mcdns_sources::read_report;

use crate::settings::Settings;

/// Reads the header of a host's own report. The error says why the report is unreadable.
pub(super) async fn own_header(host: &Host, settings: &Settings) -> Result<Option<SiteHeader>, String> {
    // The report may remain after the Helm release was uninstalled. Its name then comes from the settings.
    let name = host.report_name().await.unwrap_or_else(|_| settings.kubernetes.lease_name.value.clone());
    let report = read_report(&host.client, &host.namespace, &name).await.map_err(|finding| finding.message.clone())?;
    Ok(report.and_then(|report| report.site.clone()))
}

/// Reads the Sites of a host, including the deleted ones that its report still has.
pub(super) async fn sites_in_force(host: &Host, settings: &Settings) -> Result<SiteObjects> {
    let mut sites = host.sites().await?;
    // A damaged report must not prevent the commands that repair a site.
    let Ok(Some(header)) = own_header(host, settings).await else { return Ok(sites) };
    let is_relinked = sites.get(&*header.name).is_some_and(|own| own.spec.epoch != header.epoch);
    if is_relinked || has_unlinked(&sites, &header.name, header.epoch) {
        return Ok(sites);
    }
    for (name, link) in &header.links {
        let site = link.manifest.as_deref().and_then(|text| serde_json::from_str::<Site>(text).ok());
        if let Some(site) = site
            && !has_unlinked(&sites, name, link.epoch)
        {
            sites.entry(name.to_string()).or_insert(Site { is_deleted: true, ..site });
        }
    }
    Ok(sites)
}
