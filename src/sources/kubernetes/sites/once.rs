//! Reads the other sites once from one host, for commands.

use std::time::Duration;

use kube::Client;
use mcdns_model::{
    check::{Diagnostic, Reason},
    site::SiteRole,
};
use mcdns_sites::{SiteEvent, transport::Collector};
use serde_json::Value;

use super::{
    mirror::{Namespaces, identify},
    objects::{self, Directory, Site},
};
use crate::kubernetes::{
    ask::{self, Form},
    fault::Fault,
    now,
    resource::{Resource, escape},
    site_report::{LIST_TIME, MAX_LIST},
    wire,
};

/// Returns the links, reports and contacts that a host has, and what is wrong with them. `is_linked` says that the
/// site's own report is that of a linked site; otherwise, Sites that cannot be listed count as absent.
pub async fn read_sites(client: &Client, namespace: &str, is_linked: bool) -> (Vec<SiteEvent>, Vec<Diagnostic>) {
    let sites = match list(client, objects::sites(namespace), |site| Site::parse(&site)).await {
        Err(finding) if is_linked => return (Vec::new(), vec![*finding]),
        sites => sites.unwrap_or_default(),
    };
    let directory = Directory::new("".into(), namespace).with_sites(&sites);
    let (mut events, mut findings) = (directory.events_since(None), directory.findings.clone());
    if directory.own_site().is_some_and(|site| site.link.role == SiteRole::Server) {
        let reports = list(client, objects::reports(), objects::parse_report).await;
        let reports = reports.map_err(|finding| findings.push(*finding)).unwrap_or_default();
        let leases = list(client, objects::heartbeats(), |lease| objects::parse_heartbeat(&lease)).await;
        let leases = leases.map_err(|finding| findings.push(*finding)).unwrap_or_default();
        let mut collector = Collector::default();
        collector.set_links(&directory.own, &directory.links());
        for namespace in directory.namespaces_since(&Directory::default()) {
            directory.collect_report(&directory.own, &namespace, &reports, &mut collector);
            directory.collect_heartbeat(&directory.own, &namespace, &leases, &mut collector, Duration::ZERO);
        }
        events.extend(collector.poll(now(), Duration::ZERO));
    }
    (events, findings)
}

async fn list<T>(client: &Client, resource: Resource, parse: fn(Value) -> T) -> Result<Namespaces<T>, Box<Diagnostic>> {
    let failed = |fault: Fault| {
        let why = format!("{} objects cannot be listed: {}", resource.name, fault.message());
        Box::new(Diagnostic::new(Reason::SiteUnreachable, format!("other sites are not fully known, because {why}")))
    };
    let path = format!("{}?fieldSelector={}", resource.choices[0], escape(&resource.fields));
    let text = ask::whole(client, &path, Form::Objects, LIST_TIME, MAX_LIST).await.map_err(failed)?;
    let mut objects = Namespaces::new();
    for item in wire::page(&text).map_err(failed)?.items {
        let object = serde_json::from_str(item).unwrap_or_default();
        let [namespace, name, _] = identify(&object);
        objects.entry(namespace).or_default().insert(name, parse(object));
    }
    Ok(objects)
}
