//! Reads the site report from the host cluster, once or through a watch.
//!
//! The *site report* is the leader's summary of what it has read from the members, stored in the host's SiteReport
//! objects.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kube::Client;
use mcdns_crds::report::{KIND, SiteReportSpec, path};
use mcdns_model::{
    check::{Finding, Reason},
    report::SiteReport,
};
use mcdns_sites::report::{Objects, Reader, Unusable, Version, is_report_object};
use serde::Deserialize;
use serde_json::Value;

use super::{
    aggregator::{Message, Sender},
    cache::Sink,
    error::ApiError,
    request::{self, ResponseFormat},
    resource::Resource,
    wire,
};

/// Time limit for a single list request outside a watch.
pub(super) const LIST_TIMEOUT: Duration = Duration::from_secs(30);
/// Largest list, in octets.
pub(super) const MAX_LIST: u64 = 512 << 20;

/// Assembles the report from the objects that a watch reads.
pub(super) struct ReportSink {
    reader: Reader,
    objects: Objects,
    /// The names in the list that is in progress.
    listed: Option<BTreeSet<String>>,
    is_changed: bool,
    sender: Sender,
}

#[derive(Deserialize)]
struct Object {
    metadata: Metadata,
    #[serde(default)]
    spec: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: String,
    resource_version: String,
}

/// Returns the request for the reports in a namespace.
pub(super) fn resource(namespace: &str) -> Resource {
    Resource {
        name: KIND.to_owned(),
        paths: vec![path(namespace)],
        namespace: None,
        labels: String::new(),
        fields: String::new(),
        metadata_only: false,
        may_be_forbidden: true,
    }
}

/// Reads the report with this name once. It is `None` if the host has no such report, or lacks the CRD.
pub async fn read_report(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<Arc<SiteReport>>, Box<Finding>> {
    let objects = async {
        let text = request::get_body(client, &path(namespace), ResponseFormat::Objects, LIST_TIMEOUT, MAX_LIST).await?;
        let objects = wire::page(&text)?.items.into_iter().map(parse);
        objects.map(|object| object.map(|(metadata, spec)| (metadata.name, spec))).collect::<Result<Objects, _>>()
    };
    let why = match objects.await.map(|objects| Reader::new(name).read(&objects)) {
        Ok(Ok(version)) => return Ok(version.map(|version| version.report)),
        Err(ApiError::NotFound) => return Ok(None),
        Ok(Err(Unusable::Missing(missing))) if missing == name => return Ok(None),
        Ok(Err(unusable)) => unusable.to_string(),
        Err(failure) => format!("the SiteReports cannot be listed: {}", failure.message()),
    };
    Err(Finding::new(Reason::ReportUnusable, why).into())
}

fn parse(text: &str) -> Result<(Metadata, SiteReportSpec), ApiError> {
    let Object { metadata, spec } =
        serde_json::from_str(text).map_err(|error| ApiError::Malformed(error.to_string()))?;
    Ok((metadata, SiteReportSpec::parse(spec)))
}

impl ReportSink {
    pub(super) fn new(reader: Reader, sender: Sender) -> Self {
        Self { reader, objects: Objects::new(), listed: None, is_changed: false, sender }
    }

    fn read(&mut self) -> Result<Option<Version>, Unusable> {
        self.is_changed = false;
        self.reader.read(&self.objects)
    }
}

impl Sink for ReportSink {
    fn begin(&mut self) {
        self.listed = Some(BTreeSet::new());
    }

    fn apply(&mut self, text: &str) -> Result<String, ApiError> {
        let (Metadata { name, resource_version }, spec) = parse(text)?;
        if is_report_object(self.reader.name(), &name) {
            self.listed.iter_mut().for_each(|listed| listed.extend([name.clone()]));
            self.objects.insert(name, spec);
            self.is_changed = true;
        }
        Ok(resource_version)
    }

    fn delete(&mut self, text: &str) -> Result<String, ApiError> {
        let (Metadata { name, resource_version }, _) = parse(text)?;
        self.is_changed |= self.objects.remove(&name).is_some();
        Ok(resource_version)
    }

    fn complete(&mut self) {
        let listed = self.listed.take().unwrap_or_default();
        self.objects.retain(|name, _| listed.contains(name));
        self.is_changed = true;
    }

    async fn flush(&mut self) -> bool {
        if !self.is_changed || self.listed.is_some() {
            return !self.sender.is_closed();
        }
        let sender = self.sender.clone();
        let Some(permit) = sender.reserve().await else { return false };
        permit.send(Message::Report(self.read()));
        true
    }
}
