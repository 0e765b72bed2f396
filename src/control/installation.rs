//! The checks of `mcdns status` that need only the host's API server, not a running replica.

use std::collections::BTreeMap;

use futures::future::join_all;
use kube::Client;
use mcdns_api::crd;
use mcdns_model::{
    check::{
        Help,
        checklist::{Check, Verdict},
    },
    collections::{CollectBTree as _, SortedMap, SortedSet},
    command, help,
};
use serde_json::Value;

use crate::replicas::{Replica, ReplicaError, get, is_being_deleted, is_ready, items, list_own};

const IMAGE_HELP: &str = "push the image to a registry that the nodes can read, and set the chart's values \
                          image.repository, image.tag and, for a private registry, image.pullSecrets";
const START_TIME: jiff::SignedDuration = jiff::SignedDuration::from_mins(5);

/// Checks that the CRDs are installed, and not older than this program.
pub async fn check_crds(client: &Client) -> Check {
    let mut check = Check::new("CRDs", "");
    let mut missing = Vec::new();
    let mut versions = SortedSet::new();
    let all = crd::crds();
    for name in all.iter().map(|crd| text(&crd["metadata"]["name"])) {
        let path = format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}");
        match get(client, "read the CRDs", &path).await {
            Ok(Value::Null) => missing.push(name),
            // KubeFed's own CRDs have no version.
            Ok(found) => {
                versions.extend(text(&found["metadata"]["annotations"][crd::VERSION_ANNOTATION]).parse::<u32>());
            }
            Err(_) => return Check::skipped("CRDs", "not checked, because they cannot be read"),
        }
    }
    let help = apply_crds_help();
    if missing.len() == all.len() {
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
    let mut pods = list_own(client, namespace, "api/v1", "pods", is_server_or_agent).await?;
    pods.retain(|pod| !is_being_deleted(pod));
    let namespace = pods.first().map_or(namespace, |pod| text(&pod["metadata"]["namespace"]));
    let mut workloads = Vec::new();
    for plural in ["deployments", "statefulsets"] {
        workloads.extend(list_own(client, namespace, "apis/apps/v1", plural, |_| true).await.unwrap_or_default());
    }
    workloads.retain(|one| {
        pods.is_empty() || pods.iter().any(|pod| pod["metadata"]["namespace"] == one["metadata"]["namespace"])
    });
    let is_running = |container: &Value| container["state"]["running"].is_object();
    let starting =
        pods.iter().filter(|pod| !is_ready(pod) && items(&pod["status"]["containerStatuses"]).all(is_running));
    let replicas =
        starting.filter(|pod| pod["status"]["phase"] == "Running").filter_map(|pod| Replica::of(client, pod));
    let reasons =
        join_all(replicas.map(async |replica| Some((replica.name.clone(), unready_reason(replica).await?)))).await;
    let reasons = reasons.into_iter().flatten().collect_btree();
    Ok((!pods.is_empty() || !workloads.is_empty()).then(|| compare(&pods, &workloads, &reasons)))
}

/// Whether a Pod runs mcdns. False for the Pod of `helm test`, and for evicted Pods.
fn is_server_or_agent(pod: &Value) -> bool {
    pod["spec"]["restartPolicy"] != "Never" && !["Succeeded", "Failed"].contains(&text(&pod["status"]["phase"]))
}

fn compare(pods: &[Value], workloads: &[Value], reasons: &BTreeMap<String, String>) -> Check {
    let desired = workloads.iter().filter_map(|one| one["spec"]["replicas"].as_u64()).reduce(u64::saturating_add);
    let (desired, ready) =
        (desired.unwrap_or(pods.len() as u64), pods.iter().filter(|pod| is_ready(pod)).count() as u64);
    let mut images = SortedMap::<_, usize>::new();
    for pod in pods {
        *images
            .entry(text(&pod["spec"]["containers"][0]["image"]).rsplit('/').next().unwrap_or_default())
            .or_default() += 1;
    }
    let versions: Vec<_> = images.iter().map(|(image, count)| format!(", {count} with {image}")).collect();
    let mut check = Check::new("Pods", format!("{ready} of {desired} ready{}", versions.concat()));
    let describe = |object: &Value| {
        let [namespace, name] = ["namespace", "name"].map(|field| text(&object["metadata"][field]));
        let kind = text(&object["resource"]);
        help!("run {}", command!("kubectl -n {} describe {} {}", namespace, kind, name))
    };
    for pod in pods.iter().filter(|pod| !is_ready(pod)) {
        let name = text(&pod["metadata"]["name"]);
        let (verdict, why) = why_unready(pod, reasons.get(name).map(String::as_str));
        let help = if unpulled_image(pod).is_some() { IMAGE_HELP.into() } else { describe(pod) };
        check.add(verdict, format!("Pod {name} {why}"), help);
    }
    let help = workloads.iter().chain(pods).next().map(describe).unwrap_or_default();
    if ready == 0 {
        check.add(Verdict::Error, "no Pod is ready", help);
    } else if (pods.len() as u64) < desired {
        check.add(Verdict::Warning, "some Pods have not been created", help);
    } else if images.len() > 1 {
        check.add(Verdict::Warning, "the Pods run different versions", help);
    }
    check
}

/// Explains why a Pod is not ready. A Pod that is starting is a warning until [`START_TIME`] has passed, then an error.
fn why_unready(pod: &Value, own_reason: Option<&str>) -> (Verdict, String) {
    if let Some(image) = unpulled_image(pod) {
        return (Verdict::Error, format!("cannot start, because its image {image} cannot be pulled"));
    }
    for container in containers(pod).filter(|one| one["ready"] != true) {
        let mut ends = ["state", "lastState"].into_iter().map(|key| &container[key]["terminated"]);
        if let Some(end) = ends.find(|end| end["exitCode"].as_i64().is_some_and(|code| code != 0)) {
            return (Verdict::Error, format!("has crashed: {}", crash_cause(end)));
        }
        let reason = text(&container["state"]["waiting"]["reason"]);
        if !["", "ContainerCreating", "PodInitializing"].contains(&reason) {
            return (Verdict::Error, format!("cannot start: {reason}"));
        }
    }
    let unmet = || items(&pod["status"]["conditions"]).filter(|one| one["status"] != "True");
    let why = match own_reason.or_else(|| unmet().find_map(|one| one["message"].as_str())) {
        Some(reason) if unmet().any(|one| one["reason"] == "Unschedulable") => format!("is not scheduled: {reason}"),
        Some(reason) => format!("is not ready: {reason}"),
        None => "is not ready".to_owned(),
    };
    let created = text(&pod["metadata"]["creationTimestamp"]).parse();
    let is_overdue = created.is_ok_and(|time| jiff::Timestamp::now().duration_since(time) > START_TIME);
    (if is_overdue { Verdict::Error } else { Verdict::Warning }, why)
}

fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    ["initContainerStatuses", "containerStatuses"].into_iter().flat_map(|key| items(&pod["status"][key]))
}

fn unpulled_image(pod: &Value) -> Option<&str> {
    let reasons = ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"];
    let container = containers(pod).find(|one| reasons.contains(&text(&one["state"]["waiting"]["reason"])))?;
    Some(text(&container["image"]))
}

/// Finds the last error in the message of a terminated container, which is the end of its log in text or JSON.
fn crash_cause(end: &Value) -> String {
    // An exit code above 128 means a signal, such as an OOM kill. The log does not explain that, so it is ignored.
    let is_killed = end["exitCode"].as_i64() > Some(128);
    let mut lines = text(&end["message"]).lines().rev().filter(|line| !is_killed && !line.is_empty());
    let error = |line: &str| match serde_json::from_str::<Value>(line) {
        Ok(entry) => text(&entry["fields"]["error"]).lines().next().map(str::to_owned),
        Err(_) => line.strip_prefix("error: ").or(line.contains("error[").then_some(line)).map(str::to_owned),
    };
    let logged = lines.clone().find_map(error).or_else(|| lines.next().map(str::to_owned));
    logged.unwrap_or_else(|| format!("{} (exit code {})", text(&end["reason"]), end["exitCode"]))
}

/// Reads the leader's overall health from a Domain condition, for a user who cannot reach the leader's Pod. `kind` is
/// the type of the condition.
pub async fn check_leader(client: &Client, namespace: &str, kind: &str) -> Option<Check> {
    let path = format!("/apis/{}/namespaces/{namespace}/domains", mcdns_api::dns::API_VERSION);
    let domains = get(client, "list the Domains", &path).await.ok()?;
    let mut conditions = items(&domains["items"]).flat_map(|domain| items(&domain["status"]["conditions"]));
    let condition = conditions.find(|one| one["type"] == kind)?;
    let verdict = [Verdict::Ok, Verdict::Warning].into_iter().find(|one| condition["reason"] == one.reason());
    let mut check = Check::new("leader", "as last written to the Domain");
    let help = help!("run {}", command!("kubectl -n {} describe domains.multiclusterdns.kubefed.io", namespace));
    check.add(verdict.unwrap_or(Verdict::Error), text(&condition["message"]), help);
    Some(check)
}

/// Says how to install or upgrade the CRDs.
pub(crate) fn apply_crds_help() -> Help {
    help!(
        "run {}",
        command!("kubectl apply --server-side --force-conflicts --field-manager=mcdns-install --filename deploy/crds")
    )
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_failing_rollout_is_an_error_although_the_old_pods_are_ready() {
        let ready = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        let workloads = [json!({"spec": {"replicas": 1}})];
        for (container, expected) in [
            (json!({"state": {"waiting": {"reason": "ContainerCreating"}}}), Verdict::Warning),
            (json!({"state": {"waiting": {"reason": "ImagePullBackOff"}}}), Verdict::Error),
            (json!({"state": {"running": {}}, "lastState": {"terminated": {"exitCode": 2}}}), Verdict::Error),
        ] {
            let new = json!({"status": {"containerStatuses": [container]}});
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
        let check = compare(&[json!({"status": {"containerStatuses": [container]}})], &[], &BTreeMap::new());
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
            assert_eq!(crash_cause(&json!({"exitCode": code, "reason": "OOMKilled", "message": log})), expected);
        }
    }

    #[test]
    fn an_unready_pod_has_its_own_reason_or_else_that_of_the_kubelet() {
        let pod = json!({"status": {"conditions": [{"type": "Ready", "status": "False", "message": "a sidecar"}]}});
        assert_eq!(why_unready(&pod, Some("no zones")).1, "is not ready: no zones");
        assert_eq!(why_unready(&pod, None).1, "is not ready: a sidecar");
    }
}
