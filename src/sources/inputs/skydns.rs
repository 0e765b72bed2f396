//! The runtime source that watches SkyDNS keys in etcd.

use std::sync::Arc;

use futures::future::BoxFuture;
use mcdns_config::SkyDnsSettings;
use mcdns_dns::Serial;
use mcdns_engine::HoldSummary;
use mcdns_model::check::{Finding, FindingCode, Reason};
use mcdns_runtime::{Change, Source, SourceEvent, SourceId, SourceStatus, changed, now};
use mcdns_skydns::{LeaseLimits, Prefix};
use mcdns_zone::OtherZone;
use tokio::sync::watch;

use super::{OpenError, context};
use crate::skydns::{self, Follower, Freshness, Options, Password, Releases, State, Tls, User};

/// Watches the keys.
pub struct SkyDnsSource {
    states: watch::Receiver<State>,
    follower: Follower,
}

impl SkyDnsSource {
    /// Opens the source if the settings have endpoints. Until etcd answers, its zones give SERVFAIL.
    pub fn launch(settings: &SkyDnsSettings) -> Result<Option<(Self, SourceEvent)>, OpenError> {
        let Some(options) = options(settings, Serial(mcdns_runtime::catalog::unix_seconds(now()))) else {
            return Ok(None);
        };
        let follower = skydns::open(options).map_err(context("SkyDNS keys cannot be watched"))?;
        let mut source = Self { states: follower.states(), follower };
        let first = source.event();
        Ok(Some((source, first)))
    }

    /// Returns the handle with which an operator confirms a mass deletion of keys that is being held back.
    pub fn releases(&self) -> Releases {
        self.follower.releases()
    }

    fn event(&mut self) -> SourceEvent {
        let state = self.states.borrow_and_update();
        let zones = state.zones.iter().map(|zone| -> Arc<dyn OtherZone> { Arc::new(zone.clone()) }).collect();
        let mut status = SourceStatus::with_findings(state.findings.iter().map(diagnose));
        if state.standing != Freshness::Fresh {
            status.findings.push(Finding::stale(format!("SkyDNS keys: {}", state.standing)));
        }
        let finding = state.findings.iter().find(|finding| finding.code == FindingCode::Held);
        let hold = state.held.as_ref().zip(finding);
        let holds = hold.map(|(checksum, finding)| HoldSummary::new("skydns", checksum, finding.message.clone()));
        let changes = vec![Change::ExternalZones(zones), Change::Holds(holds.into_iter().collect())];
        SourceEvent::new(SourceId("skydns"), changes, Some(status))
    }
}

impl Source for SkyDnsSource {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async {
            changed(&mut self.states).await;
            self.event()
        })
    }
}

/// Converts a finding to a diagnostic, which adds a machine-readable `Reason`. The code `held` is shared with other
/// sources, so its reason is set explicitly.
fn diagnose(finding: &Finding) -> Finding {
    let reason = if finding.code == FindingCode::Held { Reason::KeysHeld } else { finding.code.into() };
    Finding { reason, ..finding.clone() }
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
    use mcdns_config::{Flags, Settings, SettingsError};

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
    fn a_cidr_expands_to_its_reverse_zones() {
        let zones = options("zones: [example.org, 10.1.2.0/23]").zones;
        let zones: Vec<String> = zones.iter().map(ToString::to_string).collect();
        assert_eq!(zones, ["example.org", "2.1.10.in-addr.arpa", "3.1.10.in-addr.arpa"]);
        let message =
            refused("version: 1\nsources: {skydns: {endpoints: [http://127.0.0.1:2379], zones: [10.0.0.0/33]}}\n");
        assert!(message.contains("0 to 32 bits"), "{message}");
    }

    #[test]
    fn lease_ttl_limits_match_coredns() {
        for (text, least, greatest) in [
            ("zones: [example.org]", 30, 86_400),
            ("zones: [example.org], minLeaseTtl: 60, maxLeaseTtl: 1h", 60, 3600),
            ("zones: [example.org], minLeaseTtl: 0, maxLeaseTtl: 2h30m", 30, 9000),
        ] {
            assert_eq!(options(text).leases, LeaseLimits { least, greatest }, "{text}");
        }
        let message = refused(
            "version: 1\nsources: {skydns: {endpoints: [http://127.0.0.1:2379], zones: [a.example], minLeaseTtl: 2d}}\n",
        );
        assert!(message.contains("is above maxLeaseTtl"), "{message}");
    }
}
