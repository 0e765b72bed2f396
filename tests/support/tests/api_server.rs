//! Tests the details of the fake API server that clients depend on.

#![allow(clippy::panic, reason = "tests fail by panicking")]

use k8s_openapi::api::{coordination::v1::Lease, core::v1::Secret};
use kube::{
    Api,
    api::{DeleteParams, Patch, PatchParams},
    core::response::Status,
};
use serde_json::json;
use support::api_server::ApiServer;

fn error_status<T>(result: Result<T, kube::Error>) -> Status {
    match result {
        Err(kube::Error::Api(status)) => *status,
        Err(error) => panic!("{error}"),
        Ok(_) => panic!("the request succeeded"),
    }
}

#[tokio::test]
async fn not_found_names_the_missing_object() {
    let client = ApiServer::host().client();
    let leases: Api<Lease> = Api::namespaced(client.clone(), "fed");
    let status = error_status(leases.get("mcdns").await);
    assert_eq!((status.code, status.reason.as_str()), (404, "NotFound"));
    assert_eq!(status.message, "leases.coordination.k8s.io \"mcdns\" not found");
    let details = status.details.expect("details");
    assert_eq!((&*details.name, &*details.kind, &*details.group), ("mcdns", "leases", "coordination.k8s.io"));

    let secrets: Api<Secret> = Api::namespaced(client, "fed");
    let patch = Patch::Merge(json!({"data": {}}));
    for status in [
        error_status(secrets.patch("one", &PatchParams::default(), &patch).await),
        error_status(secrets.delete("one", &DeleteParams::default()).await),
    ] {
        assert_eq!((status.code, &*status.message), (404, "secrets \"one\" not found"));
        assert_eq!(status.details.map(|details| details.name), Some("one".into()));
    }
}

#[tokio::test]
async fn a_plural_covers_all_api_groups_that_have_it() {
    let server = ApiServer::host();
    for (group, names) in [("externaldns.k8s.io", &["a"][..]), ("multiclusterdns.kubefed.io", &["b", "c"])] {
        for name in names {
            let metadata = json!({"name": name, "namespace": "shop"});
            server.put(json!({"apiVersion": format!("{group}/v1alpha1"), "kind": "DNSEndpoint", "metadata": metadata}));
        }
    }
    assert_eq!(server.count("dnsendpoints"), 3);
    assert!(["a", "b", "c"].iter().all(|name| server.object("dnsendpoints", "shop", name).is_some()));
    assert!(server.delete("dnsendpoints", "shop", "c") && server.delete("dnsendpoints", "shop", "a"));
    assert_eq!(server.count("dnsendpoints"), 1);
}
