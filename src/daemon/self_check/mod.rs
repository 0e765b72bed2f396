//! Periodic checks that the leader runs on its own installation: the delegations, the DNS Service, and whether linked
//! sites serve the same failover tiers.
//!
//! The results are findings. Linked sites are also told which name servers are broken, and which tiers this site
//! serves. The results affect neither answers nor readiness.

mod advertise;
mod own_addresses;
mod service;
mod zone;

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result};
use futures::future::join_all;
use hickory_proto::rr::{Name, RecordType};
use mcdns_config::Settings;
use mcdns_engine::UnaddressedServer;
use mcdns_model::{
    check::{Finding, Reason, Severity},
    collections::SortedMap,
    site::SiteName,
};
use mcdns_publish::Leadership;
use mcdns_runtime::{Change, Input, RuntimeHandle, SourceEvent, SourceId, SourceStatus, State};
use mcdns_sites::{SiteEvent, tiers};
use tokio::time::{Instant, sleep};

use self::{advertise::Installation, service::DnsService, zone::Zone};
use crate::dns_client;

const NAME_SERVERS: SourceId = SourceId("self-check");
const TIERS: SourceId = SourceId("tiers");

// If `selfCheck.interval` is shorter than one of these durations, it is used instead.
/// How often the zones and tiers are read from the engine.
const POLL: Duration = Duration::from_secs(10);
/// The pause after a run that has found an error or a change.
const RECHECK: Duration = Duration::from_secs(30);
/// How long the tiers of two sites may differ.
const TIER_DELAY: Duration = Duration::from_mins(1);

/// The number of zones that are checked at once.
const CONCURRENCY: usize = 8;

struct SelfCheck {
    host: kube::Client,
    settings: Arc<Settings>,
    runtime: RuntimeHandle,
    interval: Duration,
}

/// Runs the checks whenever this replica leads, unless they are turned off.
pub(super) fn start(host: kube::Client, settings: &Settings, runtime: RuntimeHandle, leadership: Arc<dyn Leadership>) {
    let interval = settings.self_check.interval.value;
    if interval.is_zero() || settings.is_agent() {
        return;
    }
    let check = SelfCheck { host, settings: Arc::new(settings.clone()), runtime, interval };
    tokio::spawn(async move {
        loop {
            leadership.until(true).await;
            tokio::select! {
                _ = check.watch_name_servers() => return,
                _ = check.watch_unaddressed_servers() => return,
                _ = check.watch_tiers() => return,
                () = leadership.until(false) => {}
            }
            check.report(NAME_SERVERS, Vec::new(), Results::default().event());
            check.report(TIERS, Vec::new(), SiteEvent::Tiers(None));
            check.advise(Vec::new());
        }
    });
}

impl SelfCheck {
    /// Checks the zones after each interval, and when their name servers or keys change. Ends with the runtime.
    async fn watch_name_servers(&self) -> Option<()> {
        let mut checked = Vec::new();
        let mut due = Instant::now();
        let mut previous = Results::default();
        let mut reported = Results::default();
        loop {
            let settings = Arc::clone(&self.settings);
            let store = Arc::clone(self.runtime.store());
            let read =
                move |state: &State| is_serving(state).then(|| Zone::all(state, store.load().signers(), &settings));
            if let Some(zones) =
                self.runtime.view(read).await?.filter(|zones| *zones != checked || due <= Instant::now())
            {
                let latest = self.check_name_servers(&zones).await;
                let confirmed = reported.updated(&previous, &latest);
                let has_error = !latest.unreached.is_empty()
                    || latest.findings.values().any(|finding| finding.severity == Severity::Error);
                let pause = if has_error || confirmed != latest { self.interval.min(RECHECK) } else { self.interval };
                if confirmed != reported {
                    let findings = confirmed.findings.values().cloned().collect();
                    self.report(NAME_SERVERS, findings, confirmed.event());
                }
                checked = zones;
                due = Instant::now() + pause;
                previous = latest;
                reported = confirmed;
            }
            sleep(self.interval.min(POLL)).await;
        }
    }

    async fn check_name_servers(&self, zones: &[Zone]) -> Results {
        let mut results = Results::default();
        let resolver = self.resolver();
        let service = if zones.is_empty() { None } else { self.read_service().await };
        for zones in zones.chunks(CONCURRENCY) {
            for checked in join_all(zones.iter().map(|zone| zone.check(resolver, service.as_ref()))).await {
                results.add(checked.findings);
                results.is_broken |= checked.is_broken;
                results.unreached.extend(checked.unreached);
            }
        }
        results
    }

    fn resolver(&self) -> Option<SocketAddr> {
        self.settings.self_check.resolver.value.or_else(dns_client::system_resolver)
    }

    async fn read_service(&self) -> Option<DnsService> {
        let name = self.settings.self_check.service.value.as_ref()?;
        Some(DnsService::read(&self.host, name, self.resolver()).await)
    }

    /// Adds the DNS Service's addresses to the warnings about name servers that have none. Ends with the runtime.
    async fn watch_unaddressed_servers(&self) -> Option<()> {
        let mut reported = Vec::new();
        loop {
            let mut servers = self.runtime.view(|state: &State| state.engine().inspect().unaddressed_servers()).await?;
            servers.retain(|server| server.needs_advertise);
            let latest = self.advice_for(servers).await.unwrap_or_default();
            if latest != reported {
                self.advise(latest.clone());
                reported = latest;
            }
            sleep(self.interval.min(POLL)).await;
        }
    }

    async fn advice_for(&self, servers: Vec<UnaddressedServer>) -> Option<Vec<Finding>> {
        if servers.is_empty() {
            return None;
        }
        let has_linked_servers =
            self.runtime.view(|state: &State| state.sites().roster.servers().next().is_some()).await?;
        let service = self.read_service().await?;
        let installation = Installation {
            service: &service.name,
            addresses: service.addresses()?,
            release: service.release.as_deref(),
            has_linked_servers,
        };
        Some(servers.into_iter().map(|one| one.finding.help(installation.help(&one.apex, &one.name))).collect())
    }

    fn advise(&self, findings: Vec<Finding>) {
        let status = Some(SourceStatus::with_findings(findings));
        self.runtime.submit(Input::Source(SourceEvent::new(SourceId::ADVICE, Vec::new(), status)));
    }

    /// Reports this site's tiers, and compares them with those of the other servers. Ends with the runtime.
    async fn watch_tiers(&self) -> Option<()> {
        let started = Instant::now();
        let delay = self.interval.min(TIER_DELAY);
        let mut differences = tiers::Differences::default();
        let mut reported = (None, Vec::new());
        loop {
            let compare = move |state: &State| {
                let roster = &state.sites().roster;
                let engine = state.engine();
                let own = (roster.is_server() && is_serving(state)).then(|| tiers::served(engine));
                let findings =
                    own.as_ref().map(|own| differences.update(roster, engine, own, started.elapsed(), delay));
                (differences, (own, findings.unwrap_or_default()))
            };
            let latest;
            (differences, latest) = self.runtime.view(compare).await?;
            if latest != reported {
                self.report(TIERS, latest.1.clone(), SiteEvent::Tiers(latest.0.clone()));
                reported = latest;
            }
            sleep(self.interval.min(POLL)).await;
        }
    }

    fn report(&self, source: SourceId, findings: Vec<Finding>, event: SiteEvent) {
        let status = Some(SourceStatus::with_findings(findings));
        self.runtime.submit(Input::Source(SourceEvent::new(source, vec![Change::Site(event)], status)));
    }
}

/// Returns the addresses that the self-check advises for a name server without any: those of the installation's DNS Service.
pub async fn advised_addresses(host: &kube::Client, system_namespace: &str) -> Option<BTreeSet<IpAddr>> {
    // The chart gives the Service the name of the ConfigMap with the settings.
    let maps = mcdns_control::join::settings_maps(host, system_namespace).await.ok()?;
    let metadata = &maps.iter().find(|map| mcdns_control::join::settings_text(map).is_some())?.metadata;
    let name = mcdns_model::NamespacedName::new(metadata.namespace.as_ref()?, metadata.name.as_ref()?);
    let service = DnsService::read(host, &name, dns_client::system_resolver()).await;
    service.addresses().map(advertise::addresses_to_advertise)
}

/// Whether this replica is ready and may publish. Checks wait for that, because until then the zones may lack name
/// servers, and the load balancer has no ready Pod.
fn is_serving(state: &State) -> bool {
    state.role().may_publish && state.unready_reason().is_none()
}

/// The outcome of checking all zones.
#[derive(Debug, Default, PartialEq)]
struct Results {
    /// One finding for each severity, reason and subject.
    findings: SortedMap<(Severity, Reason, Option<String>), Finding>,
    /// Resolvers cannot use this site's name server for some zone.
    is_broken: bool,
    /// The other sites whose name servers do not answer for some zone.
    unreached: BTreeSet<SiteName>,
}

impl Results {
    fn event(&self) -> SiteEvent {
        SiteEvent::NameServers { is_broken: self.is_broken, unreached: self.unreached.clone() }
    }

    fn add(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            let key = (finding.severity, finding.reason, finding.object.as_deref().map(str::to_owned));
            self.findings.entry(key).or_insert(finding);
        }
    }

    /// Returns what to report in place of `self`. A problem begins or ends only when two consecutive runs agree, so
    /// that a lost packet or a change between two queries has no effect.
    fn updated(&self, previous: &Self, latest: &Self) -> Self {
        let runs = [self, previous, latest];
        let mut findings: SortedMap<_, _> = runs.iter().flat_map(|run| run.findings.clone()).collect();
        findings.retain(|key, finding| match finding.severity {
            Severity::Info => latest.findings.contains_key(key),
            _ => runs.iter().filter(|run| run.findings.contains_key(key)).count() > 1,
        });
        let mut unreached = &previous.unreached | &latest.unreached;
        unreached.retain(|site| runs.iter().filter(|run| run.unreached.contains(site)).count() > 1);
        Self { findings, is_broken: runs.iter().filter(|run| run.is_broken).count() > 1, unreached }
    }
}

/// Returns the addresses of a host name; none if it does not exist.
async fn resolve(resolver: Option<SocketAddr>, host: &str) -> Result<BTreeSet<IpAddr>> {
    let resolver = resolver.context("no resolver is configured")?;
    let mut name = Name::from_ascii(host)?;
    name.set_fqdn(true);
    let mut addresses = BTreeSet::new();
    for record_type in [RecordType::A, RecordType::AAAA] {
        let found = dns_client::resolve_strictly(resolver, &name, record_type).await;
        let found = found.with_context(|| format!("the resolver {resolver} cannot find {host}"))?;
        addresses.extend(found.iter().filter_map(dns_client::address_of));
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_begins_and_ends_with_two_runs_in_a_row() {
        let (mut previous, mut reported) = (Results::default(), Results::default());
        for (run, expected) in "x.xx.x..x".chars().zip("...xxxx..".chars()) {
            let mut latest = Results { is_broken: run == 'x', ..Results::default() };
            latest.add(vec![Finding::new(Reason::DnsServiceMissing, ""); usize::from(run == 'x')]);
            (reported, previous) = (reported.updated(&previous, &latest), latest);
            assert_eq!([reported.is_broken, !reported.findings.is_empty()], [expected == 'x'; 2]);
        }
    }
}
