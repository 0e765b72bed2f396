//! Finds the zones that this site has signed, and whose settings now omit `dnssec`.
//!
//! Every signed zone leaves a *marker*, an entry in a `ConfigMap` in the host. The parent may still have the DS record
//! of a zone that is no longer signed, so unsigned answers fail validation. Each such zone gets an error. At a linked
//! site, a starting server also stays unready, which stops a rollout and leaves the queries to the other sites. That
//! server does not update the report of its names either, so the other sites keep the names from before the mistake.

use std::{collections::BTreeSet, time::Duration};

use k8s_openapi::api::core::v1::ConfigMap;
use mcdns_config::Settings;
use mcdns_control::named::NamedObject;
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, Reason, Severity},
    collections::{CollectBTree as _, SortedMap},
};
use mcdns_runtime::{Gap, RuntimeHandle, Setup, SourceEvent, SourceId, SourceStatus, State};
use tokio::time::sleep;

use super::marker::Marker;
use crate::store::{Document, RETRY, StoreError, markers_in, object_name, request};

const SOURCE: SourceId = SourceId("signing settings");
/// How often the markers are read after the start, as long as the settings omit one of their zones.
const PERIOD: Duration = Duration::from_secs(10);

/// Keeps the server unready until the markers have been compared with the settings.
const UNREAD: Gap = Gap::Signing { is_omitted: false, may_report: false };

/// Compares the markers in the host with the settings.
pub(crate) struct OmittedSigning {
    markers: NamedObject<ConfigMap>,
    /// The prefix of the markers' names.
    prefix: String,
    /// The markers of the zones that set `dnssec.enabled`, to either value.
    configured: BTreeSet<String>,
    /// Whether the site has a name, without which it cannot be linked. Only then does readiness wait for the first
    /// read.
    may_be_linked: bool,
}

/// Whether a starting server that does not sign the zone of this marker stays unready.
pub(super) fn blocks_start(marker: &Marker) -> bool {
    marker.linked
}

impl OmittedSigning {
    pub(crate) fn open(settings: &Settings, host: &kube::Client, setup: &mut Setup) -> Self {
        let prefix = settings.kubernetes.lease_name.value.clone();
        let zones = settings.signing.keys().chain(&settings.signing_disabled);
        let configured = zones.map(|apex| object_name(&prefix, Document::Keys, apex)).collect_btree();
        let may_be_linked = !setup.site.name.is_empty();
        setup.events.push(SourceEvent::new(
            SOURCE,
            Vec::new(),
            Some(status(may_be_linked.then_some(UNREAD), Vec::new())),
        ));
        Self { markers: markers_in(host, settings), prefix, configured, may_be_linked }
    }

    /// Runs until the settings cover all markers, which is normally so at the first read.
    pub(crate) async fn run(self, runtime: RuntimeHandle) {
        let mut omitted = None;
        let mut has_passed = false;
        let mut reported = (self.may_be_linked.then_some(UNREAD), Vec::new());
        let progress = |state: &State| (state.is_unready_apart_from_signing(), state.role().may_publish);
        while let Some((is_starting, has_read_host)) = runtime.view(progress).await {
            match self.read().await {
                Ok(markers) => omitted = Some(markers),
                // The roles of older releases allow this read only with `dnssec` or `update`.
                Err(StoreError::Refused(_)) if omitted.is_none() => break,
                Err(_) => {}
            }
            if omitted.as_ref().is_some_and(SortedMap::is_empty) {
                break;
            }
            let served = omitted.as_ref().map_or_default(|markers| self.served(markers, &runtime));
            // Until the start is over, any zone may still appear.
            let may_block = omitted.as_ref().map_or(self.may_be_linked, |markers| markers.values().any(blocks_start));
            let is_omitted = served.values().any(|marker| blocks_start(marker));
            let blocks = is_starting && may_block || is_omitted;
            has_passed |= !is_starting && !blocks;
            // The report must not wait for the end of the start, because the other sites' starts may wait for it.
            let gap = Gap::Signing { is_omitted, may_report: has_read_host && omitted.is_some() && !is_omitted };
            let next = ((blocks && !has_passed).then_some(gap), served.keys().map(|apex| self.finding(apex)).collect());
            if next != reported {
                reported = next;
                runtime.report_status(SOURCE, status(reported.0.clone(), reported.1.clone()));
            }
            sleep(if is_starting { RETRY } else { PERIOD }).await;
        }
        if reported != (None, Vec::new()) {
            runtime.report_status(SOURCE, SourceStatus::default());
        }
    }

    /// Reads the markers of the signed zones that the settings omit.
    async fn read(&self) -> Result<SortedMap<String, Marker>, StoreError> {
        let (object, _) = request(self.markers.read()).await?;
        let prefix = format!("{}-{}-", self.prefix, Document::Keys.name());
        let entries = object.and_then(|object| object.data).into_iter().flatten();
        let omitted = entries.filter(|(name, _)| name.starts_with(&prefix) && !self.configured.contains(name));
        Ok(omitted.map(|(name, text)| (name, Marker::parse(&text))).filter(|(_, marker)| !marker.creating).collect())
    }

    /// Returns each served zone that has one of these markers, with that marker.
    fn served<'a>(
        &self,
        markers: &'a SortedMap<String, Marker>,
        runtime: &RuntimeHandle,
    ) -> SortedMap<OwnerName, &'a Marker> {
        let with_marker =
            |apex: &OwnerName| Some((apex.clone(), markers.get(&object_name(&self.prefix, Document::Keys, apex))?));
        runtime.store().load().zones().filter_map(|zone| with_marker(zone.apex())).collect()
    }

    fn finding(&self, apex: &OwnerName) -> Finding {
        let message = format!(
            "this site has signed {apex} (ConfigMap {}), but serve.zones now omits its dnssec; unsigned answers fail \
             validation while the parent has a DS record",
            self.markers.name
        );
        let help = "restore the settings, such as the values file of `helm upgrade`; to stop signing, remove the DS \
                    record, set dnssec: {enabled: false} and restart";
        Finding::new(Reason::SigningOmitted, message).with_severity(Severity::Error).help(help)
    }
}

fn status(gap: Option<Gap>, findings: Vec<Finding>) -> SourceStatus {
    SourceStatus { gaps: Vec::from_iter(gap), ..SourceStatus::with_findings(findings) }
}
