//! Reads the CRD of a host resource, to distinguish its deletion from that of single objects.
//!
//! Kubernetes sets the `deletionTimestamp` of a CRD before it deletes the objects, so a read after their deletion
//! events sees it. A watch of the CRD would not do, because its event can arrive after theirs.

use std::{collections::BTreeSet, time::Duration};

use http::{Request, header};
use kube::Client;
use serde_json::Value;

use super::{error::ApiError, request::METADATA_OF_EVENT};

/// The limits for reading a CRD. They are small, because the resource's watch delivers no changes during the read.
const ATTEMPTS: u32 = 3;
const TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The CRD of one resource.
pub(super) struct Crd {
    client: Client,
    /// The CRD's name in each API group that the resource can have.
    names: BTreeSet<String>,
}

impl Crd {
    /// Returns `None` if there are no names.
    pub(super) fn new(client: Client, names: BTreeSet<String>) -> Option<Self> {
        (!names.is_empty()).then_some(Self { client, names })
    }

    /// Whether the CRD is being deleted, or is gone. False if it cannot be read.
    pub(super) async fn is_deleted(&self) -> bool {
        for name in &self.names {
            match self.read_with_retries(name).await {
                Ok(true) => continue,
                Ok(false) | Err(ApiError::Forbidden(_) | ApiError::NotFound) => {}
                Err(failure) => {
                    let error = failure.message();
                    tracing::warn!(crd = name, error, "cannot read a CRD; the deletion guard uses its thresholds");
                }
            }
            return false;
        }
        true
    }

    async fn read_with_retries(&self, name: &str) -> Result<bool, ApiError> {
        for _ in 1..ATTEMPTS {
            match self.read(name).await {
                result @ (Ok(_) | Err(ApiError::Forbidden(_) | ApiError::NotFound)) => return result,
                Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
            }
        }
        self.read(name).await
    }

    async fn read(&self, name: &str) -> Result<bool, ApiError> {
        let request = Request::get(format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}"));
        let request = request.header(header::ACCEPT, METADATA_OF_EVENT).body(Vec::new());
        let request = request.map_err(|error| ApiError::Refused(error.to_string()))?;
        match tokio::time::timeout(TIMEOUT, self.client.request::<Value>(request))
            .await
            .map_err(|_| ApiError::Timeout)?
        {
            Ok(crd) => Ok(crd["metadata"]["deletionTimestamp"].is_string()),
            // A 404 proves the deletion only if its details name the CRD. Other 404s come from a proxy, or from a
            // server that lacks this API.
            Err(kube::Error::Api(status))
                if status.code == 404 && status.details.as_ref().is_some_and(|details| details.name == name) =>
            {
                Ok(true)
            }
            Err(error) => Err(ApiError::from_kube(&error)),
        }
    }
}
