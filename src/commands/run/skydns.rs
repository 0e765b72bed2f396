//! SkyDNS keys, if the settings name an etcd cluster with them.

use std::{collections::BTreeSet, sync::Arc};

use anyhow::{Context, Result};
use mcdns_core::{answer::OtherZone, check::Finding, dns::Serial};
use mcdns_sources::skydns::{Follower, Releases, Standing, State, open};
use tokio::sync::watch;

use crate::{federation::now_unix, settings::Settings, telemetry};

/// The source and its last known state.
pub(super) struct SkyDns {
    states: watch::Receiver<State>,
    told: BTreeSet<Finding>,
    /// Ends with us.
    follower: Follower,
}

impl SkyDns {
    /// Opens the source if the settings ask for one. This does not wait for etcd: until it answers, its zones give
    /// SERVFAIL.
    pub(super) fn open(settings: &Settings) -> Result<Option<Self>> {
        // Like the serial of any new zone: later than before a restart.
        let Some(options) = settings.skydns.options(Serial(now_unix())) else { return Ok(None) };
        let follower = open(options).context("SkyDNS keys cannot be watched")?;
        Ok(Some(Self { states: follower.states(), told: BTreeSet::new(), follower }))
    }

    /// Waits for a change; for ever if there is no source.
    pub(super) async fn changed(source: &mut Option<Self>) {
        let is_there = match source {
            Some(source) => source.states.changed().await.is_ok(),
            None => false,
        };
        if !is_there {
            std::future::pending::<()>().await;
        }
    }

    /// The zones as of the latest change.
    pub(super) fn zones(&mut self) -> Vec<Arc<dyn OtherZone>> {
        let state = self.states.borrow_and_update();
        state.zones.iter().map(|zone| -> Arc<dyn OtherZone> { Arc::new(zone.clone()) }).collect()
    }

    /// The handle that releases held keys.
    pub(super) fn releases(&self) -> Releases {
        self.follower.releases()
    }

    /// Logs new findings about keys.
    pub(super) fn tell(&mut self) {
        let findings: BTreeSet<Finding> = self.findings().into_iter().collect();
        telemetry::tell(findings.difference(&self.told));
        self.told = findings;
    }

    /// Findings about keys.
    pub(super) fn findings(&self) -> Vec<Finding> {
        self.states.borrow().findings.clone()
    }

    /// A line for `/readyz` if the keys are not up to date.
    pub(super) fn stale(&self) -> Option<String> {
        let state = self.states.borrow();
        (state.standing != Standing::Fresh).then(|| format!("SkyDNS keys: {}", state.standing))
    }
}
