//! Tracks the services in a Nacos registry: polls their list, subscribes to each, and queries those that change.
//!
//! Nacos pushes a notification when a subscribed service changes. Its content is ignored and the service is queried
//! instead, so that updates cannot be applied out of order.
//!
//! A restarted Nacos server knows no instances until they register again. Missing services, and instances that are
//! missing after a reconnection, are therefore kept for a *grace period*.

use std::{collections::BTreeSet, convert::Infallible, sync::Arc, time::Duration};

use futures::{StreamExt, TryStreamExt, stream};
use mcdns_backoff::Backoff;
use mcdns_config::{NacosServer, NacosSettings};
use mcdns_model::{
    Object, ObjectKey, Observation, Resource, ResourceKind,
    check::{Finding, Reason, Severity, shorten},
    collections::SortedMap,
    discovery::{NacosFact, NacosInstance},
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior, interval, sleep},
};

use super::{Error, client::Client, grace::Unconfirmed, login::login, service::ServiceInfo};

/// How often the services are listed. Nacos does not push that list.
const POLL: Duration = Duration::from_secs(2);
/// How often a service is queried without a push, in case one was lost.
const REFRESH: Duration = Duration::from_mins(1);
/// The delay before a failed login is retried, if the server allows reads without a login.
const LOGIN_RETRY: Duration = Duration::from_mins(1);
const RETRY: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(10) };
const PAGE_SIZE: usize = 500;
/// Maximum number of pages in the list of services. A longer list is an error.
const MAX_PAGES: usize = 200;
const CONCURRENT_QUERIES: usize = 16;

/// An update from a `Follower`: the changed services, the findings and the state of the connection.
#[derive(Debug, Default)]
pub(crate) struct Report {
    /// The follower's index in the setting `sources.nacos`.
    pub(crate) entry: usize,
    pub(crate) observations: Vec<Observation>,
    pub(crate) findings: Vec<Finding>,
    /// Whether the last attempt to read has succeeded.
    pub(crate) is_current: bool,
    /// Whether that attempt has succeeded and the instances of every service are known.
    pub(crate) is_complete: bool,
}

/// Tracks the services of one entry of the setting `sources.nacos`.
pub(crate) struct Follower {
    settings: NacosSettings,
    entry: usize,
    grace: watch::Receiver<Duration>,
    reports: mpsc::Sender<Report>,
    /// The known services, by their name in Nacos.
    services: SortedMap<String, Service>,
    /// The findings about the last login and the last list of services.
    login_finding: Option<Finding>,
    list_finding: Option<Finding>,
    /// The total time connected to a server. Grace periods are measured in this time, so they pause during outages.
    connected_time: Duration,
    /// When `connected_time` was last advanced on this connection.
    last_read: Option<Instant>,
    /// The findings in the last `Report`; `None` until a read has succeeded on the current connection.
    reported: Option<Vec<Finding>>,
}

#[derive(Default)]
struct Service {
    /// The service as last sent to the engine.
    fact: Option<Arc<NacosFact>>,
    findings: Vec<Finding>,
    /// When the service was last queried on this connection; `None` if the next query must subscribe first.
    queried: Option<Instant>,
    /// The [`Follower::connected_time`] when the service was first found both unlisted and without instances.
    missing_since: Option<Duration>,
    unconfirmed: Unconfirmed,
}

/// Returns the instances last sent to the engine; none if an earlier release stored the service as empty.
fn last_instances(fact: Option<&NacosFact>) -> &[NacosInstance] {
    fact.filter(|fact| fact.empty_since.is_none()).map_or(&[], |fact| &fact.instances)
}

impl Follower {
    pub(crate) fn new(
        settings: NacosSettings,
        entry: usize,
        grace: watch::Receiver<Duration>,
        reports: mpsc::Sender<Report>,
    ) -> Self {
        Self {
            settings,
            entry,
            grace,
            reports,
            services: SortedMap::new(),
            login_finding: None,
            list_finding: None,
            connected_time: Duration::ZERO,
            last_read: None,
            reported: None,
        }
    }

    /// Restores a service from the state directory. Returns false if the object belongs to another follower, or its
    /// name cannot be converted to a DNS label.
    pub(crate) fn recover(&mut self, key: &ObjectKey, object: &Object) -> bool {
        let Resource::Nacos(fact) = &object.resource else { return false };
        let is_own = self.key(&fact.name) == *key && fact.label.is_some();
        if is_own {
            self.services.insert(fact.name.to_string(), Service { fact: Some(fact.clone()), ..Service::default() });
        }
        is_own
    }

    /// Uses the servers in turn, and reports their errors whenever all of them have failed.
    pub(crate) async fn run(mut self) {
        let (servers, mut errors, mut rounds) = (self.settings.servers.clone(), Vec::<Finding>::new(), 0_u32);
        for server in servers.iter().cycle() {
            let Err(error) = self.follow(server).await;
            (self.login_finding, self.list_finding) = (None, None);
            if self.reported.take().is_some() {
                errors.clear();
                rounds = 0;
            } else {
                let message = format!("{server} cannot be read, so the last known instances stay in use: {error}");
                let finding = Finding::new(Reason::NacosUnreadable, message).about(&self.settings).help(error.help());
                errors.push(finding);
            }
            if errors.len() == servers.len() {
                let findings = self.findings().chain(std::mem::take(&mut errors)).collect();
                _ = self.reports.send(Report { entry: self.entry, findings, ..Report::default() }).await;
                rounds = rounds.saturating_add(1);
            }
            sleep(RETRY.delay(rounds)).await;
        }
    }

    async fn follow(&mut self, server: &NacosServer) -> Result<Infallible, Error> {
        let pushed = watch::Sender::new(BTreeSet::new());
        let on_push = |name| pushed.send_modify(|names| _ = names.insert(name));
        let (client, ended) = Client::connect(server, &self.settings.namespace, on_push).await?;
        self.reconnect();
        tokio::select! {
            error = ended => Err(error),
            result = self.read(server, client, &pushed) => result,
        }
    }

    fn reconnect(&mut self) {
        self.last_read = None;
        for service in self.services.values_mut() {
            service.queried = None;
            service.unconfirmed.reconnect(last_instances(service.fact.as_deref()), self.connected_time);
        }
    }

    /// Logs in for a new access token, and returns when to log in again.
    async fn authenticate(&mut self, server: &NacosServer, client: &mut Client) -> Result<Instant, Error> {
        let Some((user, password_file)) = &self.settings.user else { return Ok(Instant::now()) };
        match login(server, user, password_file).await {
            Ok((token, renewal)) => {
                (client.token, self.login_finding) = (Some(token), None);
                Ok(renewal)
            }
            // With authentication off, Nacos refuses logins but allows reads, so continue if services can be listed. An
            // empty list proves nothing, because the services may be hidden from this client.
            Err(error) if self.list(client).await.is_ok_and(|names| !names.is_empty()) => {
                let finding = Finding::new(Reason::NacosLoginFailed, format!("{server} is read, although {error}"));
                let help =
                    "correct username and passwordFile in sources.nacos, or remove them if authentication is off";
                self.login_finding = Some(finding.with_severity(Severity::Warning).about(&self.settings).help(help));
                Ok(Instant::now() + LOGIN_RETRY)
            }
            Err(error) => Err(error),
        }
    }

    async fn read(
        &mut self,
        server: &NacosServer,
        mut client: Client,
        pushed: &watch::Sender<BTreeSet<String>>,
    ) -> Result<Infallible, Error> {
        client.until_registered().await?;
        let mut pushes = pushed.subscribe();
        let (mut polls, mut renewal, mut listed) = (interval(POLL), Instant::now(), BTreeSet::new());
        polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let is_poll = tokio::select! {
                biased;
                _ = polls.tick() => true,
                _ = pushes.changed() => false,
            };
            if renewal <= Instant::now() {
                renewal = self.authenticate(server, &mut client).await?;
            }
            let mut due = BTreeSet::new();
            pushed.send_if_modified(|names| {
                due = std::mem::take(names);
                false
            });
            due.retain(|name| self.services.contains_key(name));
            if is_poll {
                listed = self.list(&client).await?;
                self.select(&mut listed);
                let is_fresh = |name: &&String| {
                    self.services.get(*name).is_some_and(|service| {
                        listed.contains(*name)
                            && service.queried.is_some_and(|at| at.elapsed() < REFRESH)
                            && !service.unconfirmed.is_due(self.connected_time, *self.grace.borrow())
                    })
                };
                // Also query known services that the list lacks: pagination can skip a service that still exists.
                due.extend(listed.iter().chain(self.services.keys()).filter(|name| !is_fresh(name)).cloned());
            }
            let this = &*self;
            let results = stream::iter(due).map(|name| this.query(&client, name)).buffer_unordered(CONCURRENT_QUERIES);
            let results: Vec<_> = results.try_collect().await?;
            let removed = self.apply(results, &listed).await;
            for name in removed {
                // A failure to unsubscribe is harmless, because pushes for unknown services are ignored.
                _ = self.subscribe(&client, &name, false).await;
            }
        }
    }

    async fn list(&self, client: &Client) -> Result<BTreeSet<String>, Error> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Page {
            service_names: Vec<String>,
        }
        let mut names = BTreeSet::new();
        for number in 1..=MAX_PAGES {
            let request = self.request("", &[("pageNo", json!(number)), ("pageSize", json!(PAGE_SIZE))]);
            let page = client.call::<Page>("ServiceListRequest", &request).await?.service_names;
            let is_last = page.len() < PAGE_SIZE;
            names.extend(page);
            if is_last {
                return Ok(names);
            }
        }
        Err(Error::Invalid)
    }

    /// Removes from `listed` the services whose names cannot be converted to a DNS label. Sets `list_finding` if any
    /// were removed, or if the list is empty.
    fn select(&mut self, listed: &mut BTreeSet<String>) {
        let lacks_label =
            |name: &String| !self.services.contains_key(name) && self.fact(name, Vec::new()).label.is_none();
        let skipped: Vec<_> = listed.extract_if(.., lacks_label).collect();
        let is_dubbo_interface = |name: &str| name.starts_with("providers:") || name.starts_with("consumers:");
        let finding = if let Some(example) = skipped.iter().min_by_key(|name| is_dubbo_interface(name)) {
            let (severity, help) = if is_dubbo_interface(example) {
                (
                    Severity::Info,
                    "these are interfaces of Dubbo; an application that is registered by name gets DNS names",
                )
            } else {
                (Severity::Error, "use at most 63 letters, digits and inner `-`, `_`, `.` or `:`")
            };
            let (count, example) = (skipped.len(), shorten(example));
            let message = format!("services whose names give no DNS label are skipped: {count}, such as `{example}`");
            Some(Finding::new(Reason::InvalidName, message).with_severity(severity).help(help))
        } else {
            let help = "check namespace and group in sources.nacos; namespace takes the ID, not the name";
            listed.is_empty().then(|| Finding::new(Reason::NacosGroupEmpty, "Nacos lists no service").help(help))
        };
        self.list_finding = finding.map(|finding| finding.about(&self.settings));
    }

    /// Queries a service, after subscribing to it if needed. The outer error is a connection failure; the inner error
    /// concerns only this service.
    async fn query(&self, client: &Client, name: String) -> Result<(String, Result<ServiceInfo, Error>), Error> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Response {
            service_info: ServiceInfo,
        }
        let query = async {
            if self.services.get(&name).is_none_or(|service| service.queried.is_none()) {
                self.subscribe(client, &name, true).await?;
            }
            let request = self.request(&name, &[("cluster", json!("")), ("healthyOnly", json!(false))]);
            Ok(client.call::<Response>("ServiceQueryRequest", &request).await?.service_info)
        };
        match query.await {
            result @ (Ok(_) | Err(Error::Refused { .. } | Error::Invalid)) => Ok((name, result)),
            Err(error) => Err(error),
        }
    }

    async fn subscribe(&self, client: &Client, name: &str, is_wanted: bool) -> Result<Value, Error> {
        let request = self.request(name, &[("clusters", json!("")), ("subscribe", json!(is_wanted))]);
        client.call("SubscribeServiceRequest", &request).await
    }

    fn request(&self, service: &str, fields: &[(&str, Value)]) -> Value {
        let NacosSettings { namespace, group, .. } = &self.settings;
        let mut request =
            json!({"module": "naming", "namespace": namespace, "groupName": group, "serviceName": service});
        for (key, value) in fields {
            request[key] = value.clone();
        }
        request
    }

    /// Applies query results, sends the changes, and returns the names of deleted services. A service that has
    /// disappeared keeps its last instances for the grace period, so that the deletion guard sees which DNS names its
    /// deletion would remove.
    async fn apply(
        &mut self,
        results: Vec<(String, Result<ServiceInfo, Error>)>,
        listed: &BTreeSet<String>,
    ) -> Vec<String> {
        // This future is cancelled when the connection ends. Reserve channel capacity before changing any state, so
        // that no change is applied without being sent.
        let reports = self.reports.clone();
        let Ok(permit) = reports.reserve().await else { return Vec::new() };
        let (mut observations, mut removed, now) = (Vec::new(), Vec::new(), Instant::now());
        self.connected_time += now - self.last_read.replace(now).unwrap_or(now);
        let (connected_time, grace) = (self.connected_time, *self.grace.borrow());
        for (name, result) in results {
            let (key, mut service) = (self.key(&name), self.services.remove(&name).unwrap_or_default());
            service.queried = (result.is_ok() && listed.contains(&name)).then_some(now);
            let is_empty = match result {
                Ok(info) => {
                    let (mut instances, findings) = info.instances();
                    service.findings = findings;
                    let (last, is_empty) = (last_instances(service.fact.as_deref()), instances.is_empty());
                    let kept = service.unconfirmed.keep(last, &instances, connected_time, grace);
                    let is_gone = is_empty && !last.is_empty() && !listed.contains(&name);
                    if !is_gone && !kept.is_empty() {
                        let message = "instances are missing since the reconnection; they stay for the grace period";
                        let help = "after a restart of Nacos, instances register again by themselves";
                        service.findings.push(Finding::new(Reason::NoInstances, message).help(help));
                    }
                    instances.extend(kept);
                    let fact = Arc::new(self.fact(&name, instances));
                    if is_gone {
                        let message =
                            "Nacos reports no instance and no such service; the last ones stay in use for now";
                        let help = "it is deleted after the grace period, unless an instance registers again";
                        service.findings.push(Finding::new(Reason::NacosServiceMissing, message).help(help));
                    } else if service.fact.replace(fact.clone()).as_ref() != Some(&fact) {
                        let object = Object::new(Resource::Nacos(fact));
                        observations.push(Observation { key: key.clone(), object: Some(object.into()) });
                    }
                    is_empty
                }
                Err(error) => {
                    let message = format!("it cannot be read, so its last known instances stay in use: {error}");
                    service.findings = vec![Finding::new(Reason::NacosServiceUnreadable, message).help(error.help())];
                    service.fact.as_ref().is_none_or(|fact| fact.instances.is_empty())
                }
            };
            service.missing_since =
                (is_empty && !listed.contains(&name)).then(|| service.missing_since.unwrap_or(connected_time));
            if service.missing_since.is_some_and(|since| connected_time.saturating_sub(since) > grace) {
                observations.push(Observation { key, object: None });
                removed.push(name);
            } else {
                self.services.insert(name, service);
            }
        }
        let findings: Vec<Finding> = self.findings().collect();
        if self.reported.replace(findings.clone()).as_ref() != Some(&findings) || !observations.is_empty() {
            let is_complete = self.services.values().all(|service| service.fact.is_some());
            permit.send(Report { entry: self.entry, observations, findings, is_current: true, is_complete });
        }
        removed
    }

    fn findings(&self) -> impl Iterator<Item = Finding> {
        let services = self.services.iter();
        services
            .flat_map(|(name, service)| service.findings.iter().map(|one| one.clone().with_subject(self.key(name))))
            .chain(self.login_finding.clone())
            .chain(self.list_finding.clone())
    }

    fn fact(&self, name: &str, instances: Vec<NacosInstance>) -> NacosFact {
        NacosFact::new(&self.settings.namespace, &self.settings.group, name, instances)
    }

    fn key(&self, name: &str) -> ObjectKey {
        ObjectKey::host(ResourceKind::NacosService, &self.settings.target_namespace, &self.fact(name, Vec::new()).id)
    }
}

#[cfg(test)]
mod tests;
