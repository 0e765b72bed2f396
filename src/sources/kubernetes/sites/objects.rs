//! Parses Sites and heartbeat Leases, and maps the namespaces of a server to the sites that write to them.
//!
//! Each site writes its report (SiteReport objects) and a heartbeat Lease to its own namespace, its *inbox*, in the
//! host cluster of every other *server* site. An *agent* site only writes; servers also read the other sites' reports.
//! A `Collector` receives the copies from all servers, and decides which report of each site to use.
//!
//! A *link* is what this site knows about a Site object, and outlives an accidental deletion of that object. An *order*
//! is an operator's command, stored in an annotation of the local Site.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use mcdns_crds::{
    heartbeat,
    report::{self, API_VERSION, SiteReportSpec},
    site::{self, SiteSpec, SiteStatus},
};
use mcdns_model::{
    Timestamp,
    check::{Finding, Reason, shorten},
    collections::{CollectBTree as _, SortedMap},
    command, help,
    site::{
        Link, Links, SiteName, SiteRole,
        operations::{Orders, orders},
    },
};
use mcdns_sites::{
    LinkMemory, SiteEvent, operations,
    report::{COPY_NAME, Objects},
    transport::{Collector, Heartbeat, ReceivedVersion},
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::mirror::Namespaces;
use crate::kubernetes::{member_spec::ConnectionSettings, now, resource::Resource, site_report};

/// A valid Site.
#[derive(Clone)]
pub(super) struct Site {
    pub(super) spec: SiteSpec,
    pub(super) status: SiteStatus,
    pub(super) link: Link,
    pub(super) settings: ConnectionSettings,
    orders: Orders,
}

/// The Sites of a host.
#[derive(Clone, Default)]
pub(super) struct SiteDirectory {
    /// The name of the local site; empty while neither the settings nor the Sites provide it.
    pub(super) own: SiteName,
    /// The name in the settings, which may be empty.
    configured: SiteName,
    /// The system namespace of the host.
    namespace: String,
    pub(super) sites: SortedMap<SiteName, Site>,
    /// The site that writes its report to each namespace.
    inboxes: SortedMap<String, SiteName>,
    pub(super) findings: Vec<Finding>,
}

impl Site {
    pub(super) fn parse(object: &Value) -> Result<Self, String> {
        let spec: SiteSpec = serde_path_to_error::deserialize(&object["spec"])
            .map_err(|error| shorten(&format!("its spec is invalid: {error}")))?;
        let status = SiteStatus::deserialize(&object["status"]).unwrap_or_default();
        let unlinked = object["metadata"]["annotations"][site::UNLINKED_ANNOTATION].as_str().unwrap_or_default();
        let link = Link {
            role: if spec.role == site::Role::Agent { SiteRole::Agent } else { SiteRole::Server },
            epoch: spec.epoch,
            coordinator_term: spec.coordinator_term,
            is_first: object["metadata"]["annotations"][site::FIRST_SERVER_ANNOTATION] == "true",
            unlinked: site::unlinked(unlinked).map(|(name, epoch)| (name.into(), epoch)).collect_btree(),
            clusters: spec.clusters.iter().map(|name| name.as_str().into()).collect_btree(),
            namespaces: spec.namespaces.as_ref().map(|all| all.iter().map(|name| name.as_str().into()).collect_btree()),
            has_reported: status.epoch == spec.epoch && status.first_report_time.is_some(),
            manifest: Some(manifest(object, spec.clone()).into()),
            is_deleted: false,
        };
        let settings = ConnectionSettings {
            is_site: true,
            ..ConnectionSettings::deserialize(&object["spec"]).unwrap_or_default()
        };
        let orders = orders(&BTreeMap::deserialize(&object["metadata"]["annotations"]).unwrap_or_default());
        Ok(Self { spec, status, link, settings, orders })
    }

    /// Rebuilds a deleted Site object from the copy that its link stores.
    fn of_link(link: Link) -> Option<Self> {
        let site = Self::parse(&serde_json::from_str(link.manifest.as_ref()?).ok()?).ok()?;
        Some(Self { link, ..site })
    }
}

/// Serializes a Site without its status and credentials, for [`Link::manifest`].
fn manifest(object: &Value, mut spec: SiteSpec) -> String {
    let metadata = &object["metadata"];
    let mut kept = vec!["mcdns.io/context", "mcdns.io/host", site::FIRST_SERVER_ANNOTATION, site::UNLINKED_ANNOTATION];
    if spec.proxy_url.contains('@') {
        // The proxy URL contains credentials, which must not reach other sites. The API endpoint is removed with it, so
        // that a rebuilt Site does not bypass the proxy.
        (spec.proxy_url, spec.api_endpoint) = Default::default();
    } else {
        kept.push("mcdns.io/joined-server");
    }
    let annotations: SortedMap<_, _> =
        kept.into_iter().filter_map(|key| Some((key, metadata["annotations"].get(key)?))).collect();
    json!({"metadata": {"name": metadata["name"], "annotations": annotations}, "spec": spec}).to_string()
}

impl SiteDirectory {
    pub(super) fn new(own: SiteName, namespace: &str) -> Self {
        Self { configured: own.clone(), own, namespace: namespace.to_owned(), ..Self::default() }
    }

    /// Builds a new `SiteDirectory` from the current Site objects. An invalid or deleted Site keeps its last valid
    /// version.
    pub(super) fn with_sites(&self, objects: &Namespaces<Result<Site, String>>, memory: &mut LinkMemory) -> Self {
        let mut next = Self::new(self.configured.clone(), &self.namespace);
        for (name, parsed) in objects.values().flatten() {
            let (name, mut problem) = (SiteName::from(name.as_str()), parsed.as_ref().err().cloned());
            if let Some(site) = parsed.as_ref().ok().or(self.sites.get(&name)) {
                let owner = next.inboxes.entry(site.spec.namespace.clone()).or_insert_with(|| name.clone());
                problem = problem.or((*owner != name).then(|| format!("spec.namespace is that of site {owner}")));
                next.sites.insert(name.clone(), site.clone());
            }
            next.findings.extend(problem.map(|why| {
                let finding = Finding::new(Reason::SiteInvalid, why).about(format!("Site {}/{name}", self.namespace));
                finding.help(help!("correct the Site, or run {} again", command!("mcdns link CONTEXT...")))
            }));
        }
        next.own = next.own_name(memory);
        let links = memory.complete(&next.own, next.links());
        next.sites.retain(|name, _| links.contains_key(name));
        for (name, link) in links.into_iter().filter(|(_, link)| link.is_deleted) {
            let Some(mut site) = Site::of_link(link) else { continue };
            site.link.is_deleted = !objects.values().any(|sites| sites.contains_key(&*name));
            if let Some(known) = self.sites.get(&name).filter(|known| known.link.manifest == site.link.manifest) {
                (site.settings, site.status) = (known.settings.clone(), known.status.clone());
            }
            next.inboxes.entry(site.spec.namespace.clone()).or_insert_with(|| name.clone());
            next.sites.insert(name, site);
        }
        next.findings.extend(next.name_finding());
        next
    }

    /// Returns the name of the local site. Once linked, a site keeps the name from its report, so that a typo in
    /// `site.name` does not break its links.
    fn own_name(&self, memory: &LinkMemory) -> SiteName {
        // The local Site is one without a Secret. At a server, the Sites of agents have none either, so a Site with the
        // role server is preferred.
        let local = self.sites.iter().filter(|(_, site)| site.settings.secret_ref.name.is_empty());
        let local = local.min_by_key(|(_, site)| site.link.role == SiteRole::Agent).map(|(name, _)| name);
        let name = if self.configured.is_empty() {
            memory.name().or(local)
        } else {
            memory.name().filter(|_| local != Some(&self.configured))
        };
        name.unwrap_or(&self.configured).clone()
    }

    fn name_finding(&self) -> Option<Finding> {
        let Self { own, configured, namespace, .. } = self;
        (!configured.is_empty() && own != configured).then(|| {
            let message = format!("site.name is `{configured}`, but this site is linked as {own}, and keeps that name");
            Finding::new(Reason::SiteInvalid, message).about(format!("Site {namespace}/{own}")).help(help!(
                "set site.name to {own}; to rename the site, run {} and link it again",
                command!("mcdns unlink {}", own)
            ))
        })
    }

    pub(super) fn own_site(&self) -> Option<&Site> {
        self.sites.get(&self.own)
    }

    pub(super) fn epoch_of(&self, site: &str) -> Option<u64> {
        self.sites.get(site).map(|site| site.link.epoch)
    }

    pub(super) fn links(&self) -> Links {
        self.sites.iter().map(|(name, site)| (name.clone(), site.link.clone())).collect()
    }

    /// Returns the differences from an earlier `SiteDirectory`.
    pub(super) fn events_since(&self, before: Option<&Self>) -> Vec<SiteEvent> {
        let (links, orders) = (self.links(), self.own_site().map(|site| &site.orders));
        let is_named = !self.own.is_empty() && before.is_none_or(|before| before.own != self.own);
        let has_orders = before.and_then(Self::own_site).map(|site| &site.orders) != orders;
        let events = [
            is_named.then(|| SiteEvent::Name(self.own.clone())),
            before.is_none_or(|before| is_named || before.links() != links).then_some(SiteEvent::Links(links)),
            has_orders.then(|| SiteEvent::Operations(operations::Event::Orders(orders.cloned().unwrap_or_default()))),
        ];
        events.into_iter().flatten().collect()
    }

    /// Returns the namespaces of the sites that `before` did not have with the same spec.
    pub(super) fn namespaces_since(&self, before: &Self) -> BTreeSet<String> {
        let new =
            self.sites.iter().filter(|(name, site)| before.sites.get(*name).is_none_or(|old| old.spec != site.spec));
        let namespaces =
            new.flat_map(|(name, site)| [Some(&*site.spec.namespace), self.report_location(name).unzip().0]);
        namespaces.flatten().map(str::to_owned).collect_btree()
    }

    /// Gives the collector the report in a namespace of a server, if that is the namespace of a site.
    pub(super) fn collect_report(
        &self,
        server: &SiteName,
        namespace: &str,
        reports: &Namespaces<SiteReportSpec>,
        collector: &mut Collector,
    ) {
        if let Some((author, name)) = self.author(server, namespace) {
            collector.set_copy(server, author, reports.get(namespace).unwrap_or(&Objects::new()), name);
        }
    }

    /// Like [`SiteDirectory::collect_report`], for the Lease.
    pub(super) fn collect_heartbeat(
        &self,
        server: &SiteName,
        namespace: &str,
        leases: &Namespaces<Option<Heartbeat>>,
        collector: &mut Collector,
        elapsed: Duration,
    ) {
        let heartbeat = leases.get(namespace).and_then(|leases| *leases.get(site::HEARTBEAT_LEASE)?);
        if let Some(((author, _), heartbeat)) = self.author(server, namespace).zip(heartbeat) {
            collector.set_heartbeat(server, author, heartbeat, now(), elapsed);
        }
    }

    /// Returns the field selector that keeps this site's own report out of a watch at a server.
    pub(super) fn others_selector(&self, server: &SiteName) -> String {
        let inbox = self.own_site().filter(|_| *server != self.own).map(|own| &own.spec.namespace);
        let namespace = inbox.unwrap_or(&self.namespace);
        let is_own = self.author(server, namespace).is_some_and(|(author, _)| *author == self.own);
        // A mistyped namespace must not make the selector invalid.
        if is_own && !namespace.contains([',', '=', '\\']) {
            format!("metadata.namespace!={namespace}")
        } else {
            String::new()
        }
    }

    /// Returns who writes to a namespace of a server, and the name of the report there.
    fn author<'a>(&'a self, server: &'a SiteName, namespace: &str) -> Option<(&'a SiteName, &'a str)> {
        match self.report_location(server) {
            Some((location, name)) if location == namespace => Some((server, name)),
            _ => self.inboxes.get(namespace).filter(|author| *author != server).map(|author| (author, COPY_NAME)),
        }
    }

    /// Returns the namespace and name of a server's report in its own host.
    fn report_location(&self, server: &SiteName) -> Option<(&str, &str)> {
        if *server == self.own {
            // The local site's report is read by another watch, so no name is needed. The namespace still locates its
            // Lease.
            return Some((&self.namespace, ""));
        }
        self.sites.get(server)?.spec.report_ref.as_ref().map(|location| (&*location.namespace, &*location.name))
    }
}

/// Returns the request for the Sites.
pub(super) fn sites(namespace: &str) -> Resource {
    Resource { name: site::KIND.to_owned(), paths: vec![site::path(namespace)], ..site_report::resource(namespace) }
}

/// Returns the request for the reports of all sites.
pub(super) fn reports() -> Resource {
    let paths = vec![format!("/apis/{API_VERSION}/{}", report::PLURAL)];
    Resource { paths, may_be_forbidden: false, ..site_report::resource("") }
}

/// Returns the request for the heartbeats of all sites.
pub(super) fn heartbeats() -> Resource {
    let paths = vec!["/apis/coordination.k8s.io/v1/leases".to_owned()];
    Resource {
        name: "Lease".to_owned(),
        paths,
        fields: format!("metadata.name={}", site::HEARTBEAT_LEASE),
        ..reports()
    }
}

pub(super) fn parse_report(mut object: Value) -> SiteReportSpec {
    SiteReportSpec::parse(object.get_mut("spec").map_or_default(Value::take))
}

/// Parses a heartbeat Lease; `None` if it is invalid.
pub(super) fn parse_heartbeat(lease: &Value) -> Option<Heartbeat> {
    let time = |value: &Value| Some(Timestamp(value.as_str()?.parse::<jiff::Timestamp>().ok()?.as_millisecond()));
    let (annotations, managers) = (&lease["metadata"]["annotations"], lease["metadata"]["managedFields"].as_array());
    let number = |name: &str| annotations[name].as_str()?.parse::<u64>().ok();
    // Only the write times of mcdns count, so that a Lease restored by a backup tool does not look renewed.
    let own_entries = managers.into_iter().flatten().filter(|one| one["manager"] == mcdns_crds::FIELD_MANAGER);
    Some(Heartbeat {
        epoch: number(heartbeat::EPOCH)?,
        renewed: time(&lease["spec"]["renewTime"])?,
        reported: number(heartbeat::REPORT_SEQUENCE).zip(time(&annotations[heartbeat::REPORT_TIME])),
        stored: own_entries.filter_map(|one| time(&one["time"])).max(),
        seen: number(heartbeat::SEEN_SEQUENCE).filter(|sequence| *sequence > 0).map(|sequence| ReceivedVersion {
            sequence,
            keeps_entries: annotations[heartbeat::KEEPS_ENTRIES] == "true",
        }),
    })
}
