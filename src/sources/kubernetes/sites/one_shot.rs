//! Reads the Sites, SiteReports and heartbeat Leases of linked sites once from one host cluster, for CLI commands.

use std::time::Duration;

use http::{Request, header::DATE};
use jiff::fmt::rfc2822::DateTimeParser;
use kube::{Client, client::Body};
use mcdns_model::{
    Timestamp,
    check::{Finding, Reason},
    report::SiteReport,
    site::SiteRole,
};
use mcdns_sites::{LinkMemory, SiteEvent, transport::Collector};
use serde_json::Value;

use super::{
    mirror::{Namespaces, identify},
    objects::{self, Site, SiteDirectory},
};
use crate::kubernetes::{
    error::ApiError,
    now,
    request::{self, ResponseFormat},
    resource::{Resource, escape},
    site_report::{LIST_TIMEOUT, MAX_LIST},
    wire,
};

/// Returns events for the links, reports and heartbeats in a host, with findings. A failure to list the Sites is
/// ignored, unless the local report `own` shows that the site is linked.
pub(crate) async fn read_sites(
    client: &Client,
    namespace: &str,
    own: Option<&SiteReport>,
) -> (Vec<SiteEvent>, Vec<Finding>) {
    let (mut memory, is_linked) = (LinkMemory::default(), own.is_some_and(|report| report.site.is_some()));
    if let Some(report) = own {
        memory.note_report(report);
    }
    let sites = match list(client, objects::sites(namespace), |site| Site::parse(&site)).await {
        Err(finding) if is_linked => return (Vec::new(), vec![*finding]),
        sites => sites.unwrap_or_default(),
    };
    let directory = SiteDirectory::new("".into(), namespace).with_sites(&sites, &mut memory);
    let (mut events, mut findings) = (directory.events_since(None), directory.findings.clone());
    if directory.own_site().is_some_and(|site| site.link.role == SiteRole::Server) {
        let reports = list(client, objects::reports(), objects::parse_report).await;
        let reports = reports.map_err(|finding| findings.push(*finding)).unwrap_or_default();
        let leases = list(client, objects::heartbeats(), |lease| objects::parse_heartbeat(&lease)).await;
        let mut leases = leases.map_err(|finding| findings.push(*finding)).unwrap_or_default();
        let lead = clock_lead(client).await.unwrap_or_default();
        for lease in leases.values_mut().flat_map(|leases| leases.values_mut()).flatten() {
            lease.stored = Some(Timestamp(lease.stored.unwrap_or(lease.renewed).0.saturating_add(lead)));
        }
        let mut collector = Collector::default();
        collector.set_links(&directory.own, &directory.links());
        if let Some(report) = own {
            collector.note_own_report(report);
        }
        for namespace in directory.namespaces_since(&SiteDirectory::default()) {
            directory.collect_report(&directory.own, &namespace, &reports, &mut collector);
            directory.collect_heartbeat(&directory.own, &namespace, &leases, &mut collector, Duration::ZERO);
        }
        events.extend(collector.poll(now(), Duration::ZERO));
    }
    (events, findings)
}

/// Returns the milliseconds by which the local clock is ahead of the API server's, which timestamps the Leases. The
/// server's time comes from the Date header, which even an error response has.
async fn clock_lead(client: &Client) -> Option<i64> {
    let request = Request::get("/version").body(Body::empty()).ok()?;
    let response = tokio::time::timeout(LIST_TIMEOUT, client.send(request)).await.ok()?.ok()?;
    let date = DateTimeParser::new().parse_timestamp(response.headers().get(DATE)?).ok()?;
    Some(now().0.saturating_sub(date.as_millisecond()))
}

async fn list<T>(client: &Client, resource: Resource, parse: fn(Value) -> T) -> Result<Namespaces<T>, Box<Finding>> {
    let failed = |failure: ApiError| {
        let why = format!("{} objects cannot be listed: {}", resource.name, failure.message());
        Box::new(Finding::new(Reason::SiteUnreachable, format!("other sites are not fully known, because {why}")))
    };
    let path = format!("{}?fieldSelector={}", resource.paths[0], escape(&resource.fields));
    let text =
        request::get_body(client, &path, ResponseFormat::Objects, LIST_TIMEOUT, MAX_LIST).await.map_err(failed)?;
    let mut objects = Namespaces::new();
    for item in wire::page(&text).map_err(failed)?.items {
        let object = serde_json::from_str(item).unwrap_or_default();
        let [namespace, name, _] = identify(&object);
        objects.entry(namespace).or_default().insert(name, parse(object));
    }
    Ok(objects)
}

#[cfg(test)]
mod tests {
    use mcdns_model::site::Contact;
    use rstest::rstest;
    use serde_json::json;
    use support::api_server::ApiServer;

    use super::*;

    #[rstest]
    #[tokio::test]
    async fn silence_is_judged_by_the_clock_of_the_api_server(
        #[values("Sat, 01 Jan 2000", "Fri, 01 Jan 2100")] day: &'static str,
        #[values(5, 50)] age: u8,
    ) {
        let host = ApiServer::host();
        for (name, role) in [("ohio", "server"), ("factory", "agent")] {
            host.put(json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Site",
                "metadata": {"name": name, "namespace": "system"}, "spec": {"role": role, "epoch": 1, "namespace": name}}));
        }
        let renewed = DateTimeParser::new().parse_timestamp(format!("{day} 00:00:00 GMT")).unwrap().to_string();
        host.put(json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": {"renewTime": renewed},
            "metadata": {"name": "mcdns-heartbeat", "namespace": "factory", "annotations": {"mcdns.io/epoch": "1"}}}));
        let service = tower::service_fn(move |request: Request<Body>| {
            let client = host.client();
            async move {
                let mut response = client.send(request).await?;
                response.headers_mut().insert(DATE, format!("{day} 00:00:{age:02} GMT").parse().unwrap());
                Ok::<_, kube::Error>(response)
            }
        });
        let (events, findings) = read_sites(&Client::new(service, "default"), "system", None).await;
        assert!(findings.is_empty(), "{findings:?}");
        assert_eq!(events.iter().any(|event| matches!(event, SiteEvent::Contact(_, Contact::Silent(_)))), age > 30);
    }
}
