//! SkyDNS keys, if the settings name an etcd cluster with them.

use std::{collections::BTreeSet, sync::Arc};

use anyhow::{Context, Result};
use mcdns_core::{answer::OtherZone, check::Finding, dns::Serial};
use mcdns_skydns::{LeaseLimits, Prefix};
use mcdns_sources::skydns::{Follower, Options, Password, Releases, Standing, State, Tls, User, open};
use tokio::sync::watch;

use crate::{
    federation::now_unix,
    settings::{Settings, SkyDnsSettings},
    telemetry,
};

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
        let Some(options) = options(&settings.skydns, Serial(now_unix())) else { return Ok(None) };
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

/// Options to open the source with; none if there is no endpoint. Serials of zones start at `serial`.
fn options(settings: &SkyDnsSettings, serial: Serial) -> Option<Options> {
    if settings.endpoints.value.is_empty() {
        return None;
    }
    let user = settings.username.value.clone().zip(settings.password_file.value.clone());
    Some(Options {
        endpoints: settings.endpoints.value.clone(),
        prefix: Prefix::new(&settings.prefix.value),
        zones: settings.apexes().cloned().collect(),
        user: user.map(|(name, file)| User { name, password: Password::File(file) }),
        tls: Tls {
            ca: settings.ca.value.clone(),
            identity: settings.certificate.value.clone().zip(settings.key.value.clone()),
        },
        leases: LeaseLimits { least: settings.min_lease_ttl.value, greatest: settings.max_lease_ttl.value },
        serial,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Flags, SettingsError};

    fn resolve(text: &str) -> Result<Settings, SettingsError> {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, text).expect("written");
        Settings::resolve(Some(file.path()), [], &Flags::default())
    }

    fn refused(text: &str) -> String {
        resolve(text).expect_err("refused").to_string()
    }

    fn options(text: &str) -> Options {
        let text = format!("version: 1\nsources: {{skydns: {{endpoints: [http://127.0.0.1:2379], {text}}}}}\n");
        super::options(&resolve(&text).expect("settings").skydns, Serial(1)).expect("a source")
    }

    #[test]
    fn a_network_stands_for_the_zones_of_its_addresses() {
        let zones = options("zones: [example.org, 10.1.2.0/23]").zones;
        let zones: Vec<String> = zones.iter().map(ToString::to_string).collect();
        assert_eq!(zones, ["example.org", "2.1.10.in-addr.arpa", "3.1.10.in-addr.arpa"]);
        let told =
            refused("version: 1\nsources: {skydns: {endpoints: [http://127.0.0.1:2379], zones: [10.0.0.0/33]}}\n");
        assert!(told.contains("0 to 32 bits"), "{told}");
    }

    #[test]
    fn ttls_of_leases_have_limits_as_in_a_corefile() {
        for (text, least, greatest) in [
            ("zones: [example.org]", 30, 86_400),
            ("zones: [example.org], minLeaseTtl: 60, maxLeaseTtl: 1h", 60, 3600),
            ("zones: [example.org], minLeaseTtl: 0, maxLeaseTtl: 2h30m", 30, 9000),
        ] {
            assert_eq!(options(text).leases, LeaseLimits { least, greatest }, "{text}");
        }
        let told = refused(
            "version: 1\nsources: {skydns: {endpoints: [http://127.0.0.1:2379], zones: [a.example], minLeaseTtl: 2d}}\n",
        );
        assert!(told.contains("is above maxLeaseTtl"), "{told}");
    }
}
