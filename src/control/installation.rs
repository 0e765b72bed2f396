//! The checks of `mcdns status` that need only the host's API server, not a running replica.

use std::collections::BTreeMap;

use futures::future::join_all;
use kube::Client;
use mcdns_crds::{
    crd,
    resources::{CRDS, DEPLOYMENTS, DOMAINS, PODS, Resource, STATEFUL_SETS},
};
use mcdns_model::{
    check::{
        Help,
        checklist::{Check, Verdict},
    },
    collections::{CollectBTree as _, SortedMap, SortedSet},
    command, help,
};
use serde_json::Value;

use crate::{
    objects::{Conditions, Object, view},
    pods::{Pod, StateDetails, Workload},
    replicas::{Replica, ReplicaError, get, items, list_own},
};

const IMAGE_HELP: &str = "push the image to a registry that the nodes can read, and set the chart's values \
                          image.repository, image.tag and, for a private registry, image.pullSecrets";
const START_TIME: jiff::SignedDuration = jiff::SignedDuration::from_mins(5);

/// Checks that the CRDs are installed, and not older than this program.
pub async fn check_crds(client: &Client) -> Check {
    let mut check = Check::new("CRDs", "");
    let mut missing = Vec::new();
    let mut versions = SortedSet::new();
    for resource in crd::defined_resources() {
        let name = format!("{}.{}", resource.plural, resource.group);
        match get(client, "read the CRDs", &format!("{}/{name}", CRDS.path(None))).await {
            Ok(Value::Null) => missing.push(name),
            Ok(found) => {
                // KubeFed's own CRDs have no version.
                let found: Object = view(&found);
                versions.extend(found.annotation(crd::VERSION_ANNOTATION).and_then(|text| text.parse::<u32>().ok()));
            }
            Err(_) => return Check::skipped("CRDs", "not checked, because they cannot be read"),
        }
    }
    let help = apply_crds_help();
    if missing.len() == crd::defined_resources().len() {
        check.add(Verdict::Error, "none is installed", help!("choose the host cluster with --context, or {}", &help));
    } else if !missing.is_empty() {
        check.add(Verdict::Warning, format!("not installed: {}", missing.join(", ")), &help);
    }
    if let Some(oldest) = versions.first() {
        check.summary = help!("version {oldest}");
        if *oldest < crd::VERSION {
            check.add(Verdict::Warning, format!("this release has version {}", crd::VERSION), help);
        }
    }
    check
}

/// Compares the ready Pods with the desired ones. Returns `None` if the cluster has no workload of mcdns.
///
/// `unready_reason` queries a running replica for why it is unready.
pub async fn check_pods(
    client: &Client,
    namespace: &str,
    unready_reason: impl AsyncFn(Replica) -> Option<String>,
) -> Result<Option<Check>, ReplicaError> {
    let mut pods = list_own(client, namespace, PODS, is_server_or_agent).await?;
    pods.retain(|pod| !pod.is_being_deleted());
    let namespace = pods.first().map_or(namespace, Pod::namespace);
    let mut workloads = Vec::new();
    for resource in [DEPLOYMENTS, STATEFUL_SETS] {
        let found: Vec<Workload> = list_own(client, namespace, resource, |_| true).await.unwrap_or_default();
        workloads.extend(found.into_iter().map(|workload| (resource, workload)));
    }
    workloads.retain(|(_, workload)| pods.is_empty() || pods.iter().any(|pod| pod.namespace() == workload.namespace()));
    let replicas = pods.iter().filter(|pod| is_starting(pod)).filter_map(|pod| Replica::of(client, pod));
    let reasons =
        join_all(replicas.map(async |replica| Some((replica.name.clone(), unready_reason(replica).await?)))).await;
    let reasons = reasons.into_iter().flatten().collect_btree();
    Ok((!pods.is_empty() || !workloads.is_empty()).then(|| compare(&pods, &workloads, &reasons)))
}

/// Whether a Pod runs mcdns. False for the Pod of `helm test`, and for evicted Pods.
fn is_server_or_agent(pod: &Pod) -> bool {
    pod.spec.restart_policy != "Never" && !matches!(pod.status.phase.as_str(), "Succeeded" | "Failed")
}

/// Whether all containers of a Pod run, but it is not ready.
fn is_starting(pod: &Pod) -> bool {
    let all_run = pod.status.container_statuses.iter().all(|container| container.state.running.is_some());
    pod.is_running() && all_run && !pod.is_ready()
}

fn compare(pods: &[Pod], workloads: &[(Resource, Workload)], reasons: &BTreeMap<String, String>) -> Check {
    let replicas = workloads.iter().filter_map(|(_, workload)| workload.spec.replicas);
    let desired = replicas.reduce(usize::saturating_add).unwrap_or(pods.len());
    let ready = pods.iter().filter(|pod| pod.is_ready()).count();
    let mut images = SortedMap::<_, usize>::new();
    for pod in pods {
        let image = pod.spec.containers.first().map_or("", |container| &container.image);
        *images.entry(image.rsplit('/').next().unwrap_or_default()).or_default() += 1;
    }
    let versions: Vec<_> = images.iter().map(|(image, count)| format!(", {count} with {image}")).collect();
    let mut check = Check::new("Pods", format!("{ready} of {desired} ready{}", versions.concat()));
    for pod in pods.iter().filter(|pod| !pod.is_ready()) {
        let (verdict, why) = why_unready(pod, reasons.get(pod.name()).map(String::as_str));
        let help = if unpulled_image(pod).is_some() { IMAGE_HELP.into() } else { describe_help(PODS, pod) };
        check.add(verdict, format!("Pod {} {why}", pod.name()), help);
    }
    let help = match workloads.first() {
        Some((resource, workload)) => describe_help(*resource, workload),
        None => pods.first().map_or_default(|pod| describe_help(PODS, pod)),
    };
    if ready == 0 {
        check.add(Verdict::Error, "no Pod is ready", help);
    } else if pods.len() < desired {
        check.add(Verdict::Warning, "some Pods have not been created", help);
    } else if images.len() > 1 {
        check.add(Verdict::Warning, "the Pods run different versions", help);
    }
    check
}

fn describe_help<Spec, Status>(resource: Resource, object: &Object<Spec, Status>) -> Help {
    help!("run {}", command!("kubectl -n {} describe {} {}", object.namespace(), resource.plural, object.name()))
}

/// Explains why a Pod is not ready. A Pod that is starting is a warning until [`START_TIME`] has passed, then an error.
fn why_unready(pod: &Pod, own_reason: Option<&str>) -> (Verdict, String) {
    if let Some(image) = unpulled_image(pod) {
        return (Verdict::Error, format!("cannot start, because its image {image} cannot be pulled"));
    }
    for container in pod.container_statuses().filter(|container| !container.ready) {
        let mut ends = container.state.terminated.iter().chain(&container.last_state.terminated);
        if let Some(end) = ends.find(|end| end.exit_code != 0) {
            return (Verdict::Error, format!("has crashed: {}", crash_cause(end)));
        }
        let reason = container.waiting_reason();
        if !["", "ContainerCreating", "PodInitializing"].contains(&reason) {
            return (Verdict::Error, format!("cannot start: {reason}"));
        }
    }
    let unmet = || pod.status.conditions.iter().filter(|condition| condition.status != "True");
    let message = unmet().map(|condition| condition.message.as_str()).find(|message| !message.is_empty());
    let why = match own_reason.or(message) {
        Some(reason) if unmet().any(|condition| condition.reason == "Unschedulable") => {
            format!("is not scheduled: {reason}")
        }
        Some(reason) => format!("is not ready: {reason}"),
        None => "is not ready".to_owned(),
    };
    let created = pod.metadata.creation_timestamp.as_ref();
    let is_overdue = created.is_some_and(|time| jiff::Timestamp::now().duration_since(time.0) > START_TIME);
    (if is_overdue { Verdict::Error } else { Verdict::Warning }, why)
}

fn unpulled_image(pod: &Pod) -> Option<&str> {
    let reasons = ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"];
    let container = pod.container_statuses().find(|container| reasons.contains(&container.waiting_reason()))?;
    Some(&container.image)
}

/// Finds the last error in the message of a terminated container, which is the end of its log in text or JSON.
fn crash_cause(end: &StateDetails) -> String {
    // An exit code above 128 means a signal, such as an OOM kill. The log does not explain that, so it is ignored.
    let is_killed = end.exit_code > 128;
    let mut lines = end.message.lines().rev().filter(|line| !is_killed && !line.is_empty());
    let error = |line: &str| match serde_json::from_str::<Value>(line) {
        Ok(entry) => entry.pointer("/fields/error")?.as_str()?.lines().next().map(str::to_owned),
        Err(_) => line.strip_prefix("error: ").or(line.contains("error[").then_some(line)).map(str::to_owned),
    };
    let logged = lines.clone().find_map(error).or_else(|| lines.next().map(str::to_owned));
    logged.unwrap_or_else(|| format!("{} (exit code {})", end.reason, end.exit_code))
}

/// Reads the leader's overall health from a Domain condition, for a user who cannot reach the leader's Pod. `kind` is
/// the type of the condition.
pub async fn check_leader(client: &Client, namespace: &str, kind: &str) -> Option<Check> {
    let list = get(client, "list the Domains", &DOMAINS.path(Some(namespace))).await.ok()?;
    let domains: Vec<Object<Value, Conditions>> = items(&list);
    let mut conditions = domains.iter().flat_map(|domain| &domain.status.conditions);
    let condition = conditions.find(|condition| condition.kind == kind)?;
    let verdict = [Verdict::Ok, Verdict::Warning].into_iter().find(|verdict| condition.reason == verdict.reason());
    let mut check = Check::new("leader", "as last written to the Domain");
    let help = help!("run {}", command!("kubectl -n {} describe domains.multiclusterdns.kubefed.io", namespace));
    check.add(verdict.unwrap_or(Verdict::Error), &condition.message, help);
    Some(check)
}

/// Says how to install or upgrade the CRDs.
pub(crate) fn apply_crds_help() -> Help {
    help!(
        "run {}",
        command!("kubectl apply --server-side --force-conflicts --field-manager=mcdns-install --filename deploy/crds")
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_failing_rollout_is_an_error_although_the_old_pods_are_ready() {
        let ready: Pod = view(&json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}}));
        let workloads = [(DEPLOYMENTS, view(&json!({"spec": {"replicas": 1}})))];
        for (container, expected) in [
            (json!({"state": {"waiting": {"reason": "ContainerCreating"}}}), Verdict::Warning),
            (json!({"state": {"waiting": {"reason": "ImagePullBackOff"}}}), Verdict::Error),
            (json!({"state": {"running": {}}, "lastState": {"terminated": {"exitCode": 2}}}), Verdict::Error),
        ] {
            let new = view(&json!({"status": {"containerStatuses": [container]}}));
            assert_eq!(compare(&[ready.clone(), new], &workloads, &BTreeMap::new()).verdict, expected);
        }
        assert_eq!(
            [&[ready][..], &[]].map(|pods| compare(pods, &workloads, &BTreeMap::new()).verdict),
            [Verdict::Ok, Verdict::Error]
        );
    }

    #[test]
    fn an_image_that_cannot_be_pulled_is_named_with_its_chart_value() {
        let container = json!({"image": "mcdns:1", "state": {"waiting": {"reason": "ImagePullBackOff"}}});
        let check = compare(&[view(&json!({"status": {"containerStatuses": [container]}}))], &[], &BTreeMap::new());
        let problem = &check.problems[0];
        assert!(problem.message.contains("mcdns:1") && problem.help.contains("image.repository"), "{problem:?}");
    }

    #[test]
    fn a_crash_is_reported_with_its_cause() {
        for (code, log, expected) in [
            (2, "a.yaml:3: error[syntax]: bad\n  help: fix it\n1 error, 0 warnings\n", "a.yaml:3: error[syntax]: bad"),
            (2, "error[no-targets]: earlier\nerror: cannot listen\n  help: choose a port\n", "cannot listen"),
            (2, r#"{"fields":{"error":"cannot listen\n  help: choose a port"}}"#, "cannot listen"),
            (1, "starting\nexec format error\n", "exec format error"),
            (137, "error[no-targets]: earlier\n", "OOMKilled (exit code 137)"),
        ] {
            assert_eq!(crash_cause(&view(&json!({"exitCode": code, "reason": "OOMKilled", "message": log}))), expected);
        }
    }

    #[test]
    fn an_unready_pod_has_its_own_reason_or_else_that_of_the_kubelet() {
        let condition = json!({"type": "Ready", "status": "False", "message": "a sidecar"});
        let pod = view(&json!({"status": {"conditions": [condition]}}));
        assert_eq!(why_unready(&pod, Some("no zones")).1, "is not ready: no zones");
        assert_eq!(why_unready(&pod, None).1, "is not ready: a sidecar");
    }
}
