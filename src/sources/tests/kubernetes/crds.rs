//! Tests that each deletion in the host cluster is reported with whether the object's CRD was deleted too.

use std::{sync::Arc, time::Duration};

use mcdns_model::{Object, ObjectKey};
use mcdns_sources::{
    KubernetesBatch,
    kubernetes::{Handle, Kubernetes},
};
use rstest::rstest;
use serde_json::{Value, json};
use support::api_server::Fault;
use tokio::{sync::mpsc, time::timeout};

use crate::harness::Federation;

const CRDS: &str = "/customresourcedefinitions/";

type Saved = Vec<(ObjectKey, Arc<Object>)>;

fn exists(metadata: &Value) -> Fault {
    Fault::Response(200, json!({"metadata": metadata}))
}

fn not_found(name: &str) -> Fault {
    Fault::Response(404, json!({"kind": "Status", "status": "Failure", "code": 404, "details": {"name": name}}))
}

fn start(federation: &Federation, saved: Saved) -> (Handle, mpsc::Receiver<KubernetesBatch>) {
    let mut kubernetes = Kubernetes::new(federation.host.client(), federation.options.clone());
    kubernetes.recover(saved);
    let (sender, batches) = mpsc::channel(1);
    (kubernetes.start(sender), batches)
}

fn federation() -> Federation {
    let federation = Federation::new(&[]);
    federation.host.put_yaml(
        "{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
          spec: {targetRefs: [{kind: Service, name: web}]}}",
    );
    federation.host.put_yaml(
        "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: IngressDNSRecord,
          metadata: {name: web, namespace: shop}, spec: {hosts: [web.example.com]}}",
    );
    federation
}

async fn next(batches: &mut mpsc::Receiver<KubernetesBatch>) -> KubernetesBatch {
    timeout(Duration::from_mins(1), batches.recv()).await.expect("a batch in time").expect("the watches run")
}

/// Waits for a deletion, and returns whether the object vanished with its CRD.
async fn is_without_crd(batches: &mut mpsc::Receiver<KubernetesBatch>) -> bool {
    loop {
        let batch = next(batches).await;
        if let Some(deleted) = batch.observations.iter().find(|one| one.object.is_none()) {
            return batch.inventory.without_crd.contains(&deleted.key);
        }
    }
}

#[rstest]
#[case::exists(vec![exists(&json!({}))], false)]
#[case::terminating(vec![exists(&json!({"deletionTimestamp": "2026-01-01T00:00:00Z"}))], true)]
#[case::gone(vec![not_found("trafficpolicies.mcdns.io")], true)]
#[case::retried(vec![Fault::Status(500), Fault::Hang, not_found("trafficpolicies.mcdns.io")], true)]
#[case::unreadable(vec![Fault::Hang, Fault::Hang, Fault::Hang], false)]
#[case::forbidden(vec![Fault::Status(403)], false)]
#[case::without_the_api(vec![Fault::Status(404)], false)]
#[tokio::test(start_paused = true)]
async fn a_deletion_is_reported_after_its_crd_is_read(#[case] answers: Vec<Fault>, #[case] expected: bool) {
    let (federation, requests) = (federation(), answers.len() as u64);
    let (_handle, mut batches) = start(&federation, Vec::new());
    next(&mut batches).await;
    for answer in answers {
        federation.host.fail_times(CRDS, answer, 1);
    }
    federation.host.delete("trafficpolicies", "shop", "web");
    assert_eq!((is_without_crd(&mut batches).await, federation.host.requests(CRDS)), (expected, requests));
}

#[rstest]
#[case::still_gone("trafficpolicies", "mcdns.io", false)]
#[case::installed_again("ingressdnsrecords", "multiclusterdns.kubefed.io", true)]
#[tokio::test(start_paused = true)]
async fn saved_objects_vanish_with_a_crd_that_is_gone_at_startup(
    #[case] plural: &str,
    #[case] group: &str,
    #[case] returns: bool,
) {
    let federation = federation();
    let first = next(&mut start(&federation, Vec::new()).1).await;
    let saved = first.observations.into_iter().filter_map(|one| Some((one.key, one.object?))).collect();
    federation.host.delete(plural, "shop", "web");
    federation.host.fail(&format!("v1alpha1/{plural}"), Fault::Status(404));
    federation.host.fail(CRDS, not_found(&format!("{plural}.{group}")));
    let (_handle, mut batches) = start(&federation, saved);
    if returns {
        next(&mut batches).await;
        federation.host.clear_faults();
    }
    assert!(is_without_crd(&mut batches).await);
}
