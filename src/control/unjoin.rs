//! Implements `mcdns unjoin`, which removes a member.
//!
//! ```text
//!   cordon ──────────────────────────────────► the cluster leaves all answers at once
//!   wait until no status has targets in it ──► DNSEndpoints have followed; skipped with --force
//!   member: bindings, roles, ServiceAccount, Namespace
//!   host: Secret, KubeFedCluster ────────────► last, so that the command can be repeated until then
//! ```
//!
//! Only objects that join created are deleted, as their label shows. The namespace is deleted only if join created it,
//! nothing else is in it, and the member is not the host itself.

use std::time::Duration;

use kube::{
    Api, Client, ResourceExt,
    api::{DeleteParams, DynamicObject, ListParams},
};
use mcdns_crds::{
    ClusterDns,
    resources::{
        CLUSTER_ROLE_BINDINGS, CLUSTER_ROLES, INGRESS_RECORDS, NAMESPACES, ROLE_BINDINGS, ROLES, SECRETS,
        SERVICE_ACCOUNTS, SERVICE_RECORDS,
    },
};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::{
    cordon,
    join::{
        Clients, ControlError, Failure, MemberName, Place,
        objects::{
            self, JOINED_SERVER_ANNOTATION, account_of, cluster_wide, is_created_by_join, is_of_another_host,
            namespaced, role_name,
        },
        service_account_name,
    },
    objects::{Connection, Object, view},
};

/// Pause between checks of the statuses.
const PAUSE: Duration = Duration::from_secs(1);
/// Records per page.
const PAGE: u32 = 500;
/// Objects that Kubernetes creates automatically, which do not make a namespace used.
const INCIDENTAL: &[(&str, &str)] = &[
    ("ConfigMap", "kube-root-ca.crt"),
    ("ConfigMap", "openshift-service-ca.crt"),
    ("ServiceAccount", "default"),
    ("Event", ""),
];

/// The parameters of an unjoin.
#[derive(Debug, Clone)]
pub struct UnjoinRequest {
    /// The member.
    pub member: MemberName,
    /// Name of the host as given to join; used for the name of the `ServiceAccount` if the member's Secret does not
    /// name one.
    pub host: String,
    /// System namespace, in host and member.
    pub namespace: String,
    /// URL of the API server in the member's kubeconfig context, if it is known.
    pub server: Option<String>,
    /// How long to wait without progress for the member's targets to leave all record statuses.
    pub timeout: Duration,
    /// Do not wait, and go on even if the member does not answer.
    pub force: bool,
}

/// The result of an unjoin.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Unjoined {
    /// The objects that were not deleted, each with the reason.
    pub left: Vec<String>,
    /// False if the host had neither its KubeFedCluster nor its Secret.
    pub was_member: bool,
}

/// The names of the objects that join created.
struct JoinObjects {
    account_namespace: String,
    account: String,
    role: String,
    /// The Secret in the host, and whether join created it.
    secret: Option<(String, bool)>,
}

/// Removes the member. `progress` gets a message for each step. With `force`, the client of the member may be missing.
///
/// # Errors
///
/// The cluster is unknown, is not drained in time, or does not answer (`force` ignores all three), or the host refuses.
pub async fn unjoin(
    host: &Client,
    member: Option<&Client>,
    request: &UnjoinRequest,
    progress: &mut dyn FnMut(String),
) -> Result<Unjoined, ControlError> {
    let name = request.member.as_str();
    let clusters = cordon::clusters(host, &request.namespace);
    let found = cordon::find(host, &clusters, name).await?;
    if found.is_none() && !request.force {
        let mut error = cordon::unknown(&clusters, &request.namespace, name).await;
        if let ControlError::NoCluster { helps, .. } = &mut error {
            helps.push("if it was deleted, --force removes the objects that join created for it".into());
        }
        return Err(error);
    }
    let created = find_join_objects(host, request, found.as_ref()).await?;
    if let Some(joined) = found.as_ref().and_then(|cluster| other_server(cluster, request))
        && !request.force
        && let Some(member) = member
        && !created.exist_in(member).await?
    {
        let (cluster, server) = (name.to_owned(), request.server.clone().unwrap_or_default());
        return Err(ControlError::OtherCluster { cluster, joined, server });
    }
    let was_member = found.is_some() || created.secret.is_some();
    if found.is_some() {
        progress(format!("cordoning {name}"));
        cordon::set(host, &request.namespace, name, Some("unjoin")).await?;
        if !request.force {
            drain(host, request, progress).await?;
        }
    }
    let mut left = Vec::new();
    match member {
        Some(client) => match clean_member(client, host, request, &created, progress).await {
            Ok(more) => left.extend(more),
            Err(ControlError::Api { source, what, .. }) if request.force => {
                left.push(format!("{} in the member: cannot {what}: {source}", created.all()));
            }
            Err(ControlError::Api { source, .. }) if source.is_silence() => {
                return Err(ControlError::MemberGone { cluster: name.to_owned(), left: created.all(), source });
            }
            Err(error) => return Err(error),
        },
        None => left.push(format!("{} in the member, which could not be contacted", created.all())),
    }
    if let Some((secret, false)) = &created.secret {
        left.push(format!("Secret {}/{secret} in the host, because join did not create it", request.namespace));
    }
    if let Some((secret, true)) = &created.secret {
        progress(format!("deleting Secret {}/{secret} in the host", request.namespace));
        let secrets = namespaced(host, SECRETS, &request.namespace);
        delete(&secrets, Place::Host, "Secret", secret).await?;
    }
    progress(format!("deleting KubeFedCluster {}/{name} in the host", request.namespace));
    delete(&clusters, Place::Host, "KubeFedCluster", name).await?;
    Ok(Unjoined { left, was_member })
}

impl Clients {
    /// As [`unjoin`].
    ///
    /// # Errors
    ///
    /// As [`unjoin`].
    pub async fn unjoin(
        &self,
        request: &UnjoinRequest,
        progress: &mut dyn FnMut(String),
    ) -> Result<Unjoined, ControlError> {
        unjoin(&self.host, Some(&self.member), request, progress).await
    }
}

impl UnjoinRequest {
    /// The objects to delete, in order, assuming the default names.
    pub fn planned(&self) -> Vec<(Place, String)> {
        let account = service_account_name(&self.member, &self.host);
        let (role, namespace, member) = (role_name(&account), &self.namespace, &self.member);
        vec![
            (Place::Member, format!("ClusterRoleBinding {role}")),
            (Place::Member, format!("RoleBinding {namespace}/{role}")),
            (Place::Member, format!("ClusterRole {role}")),
            (Place::Member, format!("Role {namespace}/{role}")),
            (Place::Member, format!("ServiceAccount {namespace}/{account}")),
            (Place::Member, format!("Namespace {namespace}")),
            (Place::Host, format!("Secret {namespace}/{member}-mcdns")),
            (Place::Host, format!("KubeFedCluster {namespace}/{member}")),
        ]
    }
}

impl JoinObjects {
    /// True if the member has the `ServiceAccount` or its `ClusterRole`.
    async fn exist_in(&self, member: &Client) -> Result<bool, ControlError> {
        let api_error = || ControlError::api("read the objects that join created", Place::Member);
        let accounts = namespaced(member, SERVICE_ACCOUNTS, &self.account_namespace);
        if accounts.get_opt(&self.account).await.map_err(api_error())?.is_some() {
            return Ok(true);
        }
        let roles = cluster_wide(member, CLUSTER_ROLES);
        Ok(roles.get_opt(&self.role).await.map_err(api_error())?.is_some())
    }

    fn all(&self) -> String {
        format!(
            "ServiceAccount {}/{}, ClusterRole, ClusterRoleBinding, Role and RoleBinding {}",
            self.account_namespace, self.account, self.role
        )
    }
}

/// The server that the cluster joined from, if the client points to a different server.
fn other_server(cluster: &DynamicObject, request: &UnjoinRequest) -> Option<String> {
    let (server, joined) = (request.server.as_ref()?, cluster.annotations().get(JOINED_SERVER_ANNOTATION)?);
    let is_same = joined == server || Connection::of(cluster).api_endpoint == *server;
    (!is_same).then(|| joined.clone())
}

/// The names of the objects that join created: from the host's Secret, else the names that join gives by default.
async fn find_join_objects(
    host: &Client,
    request: &UnjoinRequest,
    cluster: Option<&DynamicObject>,
) -> Result<JoinObjects, ControlError> {
    let named = cluster.map(|cluster| Connection::of(cluster).secret_ref.name).filter(|name| !name.is_empty());
    // Without the KubeFedCluster, its Secret may still exist from an interrupted attempt.
    let secret = named.unwrap_or_else(|| format!("{}-mcdns", request.member));
    let secrets = namespaced(host, SECRETS, &request.namespace);
    let found = secrets.get_opt(&secret).await;
    let found = found.map_err(ControlError::api(format!("read Secret {secret}"), Place::Host))?;
    let (account_namespace, account) = match found.as_ref().and_then(account_of) {
        Some((namespace, account)) => (namespace.to_owned(), account.to_owned()),
        None => (request.namespace.clone(), service_account_name(&request.member, &request.host)),
    };
    let role = role_name(&account);
    Ok(JoinObjects {
        account_namespace,
        account,
        role,
        secret: found.map(|found| (secret, is_created_by_join(&found))),
    })
}

/// Waits until no record's status has targets in the cluster.
async fn drain(host: &Client, request: &UnjoinRequest, progress: &mut dyn FnMut(String)) -> Result<(), ControlError> {
    let mut deadline = Instant::now() + request.timeout;
    let mut fewest = usize::MAX;
    loop {
        let pending = records_with_targets(host, request.member.as_str()).await?;
        let Some(first) = pending.first() else { return Ok(()) };
        let count = pending.len();
        if count < fewest {
            // Progress extends the deadline, because writing ten thousand statuses takes minutes.
            (fewest, deadline) = (count, Instant::now() + request.timeout);
        }
        let records = if count == 1 { "1 record still has".to_owned() } else { format!("{count} records still have") };
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            let (cluster, first) = (request.member.to_string(), first.clone());
            return Err(ControlError::NotDrained { records, first, cluster });
        }
        progress(format!("{records} targets of {}; waiting up to {} s for progress", request.member, left.as_secs()));
        sleep(PAUSE.min(left)).await;
    }
}

/// Records whose status has targets in the cluster.
async fn records_with_targets(host: &Client, cluster: &str) -> Result<Vec<String>, ControlError> {
    let mut pending = Vec::new();
    for resource in [SERVICE_RECORDS, INGRESS_RECORDS] {
        let kind = resource.kind;
        let records = cluster_wide(host, resource);
        let mut page = ListParams::default().limit(PAGE);
        loop {
            let list = match records.list(&page).await {
                // A host without the kind has no records of it.
                Err(kube::Error::Api(status)) if status.code == 404 => break,
                other => other.map_err(ControlError::api(format!("read every {kind}"), Place::Host))?,
            };
            let with = list.items.iter().filter(|record| has_targets(&record.data, cluster));
            pending.extend(
                with.map(|object| format!("{kind} {}/{}", object.namespace().unwrap_or_default(), object.name_any())),
            );
            match list.metadata.continue_.filter(|token| !token.is_empty()) {
                Some(token) => page = page.continue_token(&token),
                None => break,
            }
        }
    }
    Ok(pending)
}

/// The targets in the status of a record of either kind.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RecordStatus {
    dns: Vec<ClusterDns>,
}

fn has_targets(record: &Value, cluster: &str) -> bool {
    let status = view::<Object<Value, RecordStatus>>(record).status;
    status.dns.iter().any(|entry| entry.cluster == cluster && !entry.load_balancer.ingress.is_empty())
}

/// Deletes the objects that join created in the member. Returns those that remain, with reasons.
async fn clean_member(
    member: &Client,
    host: &Client,
    request: &UnjoinRequest,
    created: &JoinObjects,
    progress: &mut dyn FnMut(String),
) -> Result<Vec<String>, ControlError> {
    let own = objects::identity(host, Place::Host).await?;
    let cluster_scoped = |resource| cluster_wide(member, resource);
    let in_namespace = |resource| namespaced(member, resource, &created.account_namespace);
    let accounts = namespaced(member, SERVICE_ACCOUNTS, &created.account_namespace);
    let mut left = Vec::new();
    // Delete the bindings first, so that the permissions are revoked even if a later step fails.
    for (kind, objects, name) in [
        ("ClusterRoleBinding", cluster_scoped(CLUSTER_ROLE_BINDINGS), &created.role),
        ("RoleBinding", in_namespace(ROLE_BINDINGS), &created.role),
        ("ClusterRole", cluster_scoped(CLUSTER_ROLES), &created.role),
        ("Role", in_namespace(ROLES), &created.role),
        ("ServiceAccount", accounts, &created.account),
    ] {
        let found = objects.get_opt(name).await;
        let Some(found) = found.map_err(ControlError::api(format!("read {kind} {name}"), Place::Member))? else {
            continue;
        };
        if is_of_another_host(&found, &own) {
            left.push(format!("{kind} {name} in the member, which another host uses"));
        } else if is_created_by_join(&found) {
            progress(format!("deleting {kind} {name} in the member"));
            delete(&objects, Place::Member, kind, name).await?;
        } else {
            left.push(format!("{kind} {name} in the member, which mcdns join did not create"));
        }
    }
    left.extend(clean_namespace(member, host, request, &created.account_namespace, progress).await?);
    Ok(left)
}

/// Deletes the namespace in the member if join created it and it is empty. Returns a message if other objects prevent
/// that.
async fn clean_namespace(
    member: &Client,
    host: &Client,
    request: &UnjoinRequest,
    name: &str,
    progress: &mut dyn FnMut(String),
) -> Result<Option<String>, ControlError> {
    let namespaces = |client: &Client| cluster_wide(client, NAMESPACES);
    let api_error = |place| ControlError::api(format!("read Namespace {name}"), place);
    let Some(found) = namespaces(member).get_opt(name).await.map_err(api_error(Place::Member))? else {
        return Ok(None);
    };
    let in_host = namespaces(host).get_opt(&request.namespace).await.map_err(api_error(Place::Host))?;
    let is_host = in_host.is_some_and(|object| object.uid() == found.uid());
    if is_host || !is_created_by_join(&found) {
        return Ok(None);
    }
    let others = match find_other_object(member, name).await {
        Ok(others) => others,
        Err(error) => Some(format!("objects that cannot be listed ({})", Failure(error))),
    };
    if let Some(other) = others {
        return Ok(Some(format!("Namespace {name} in the member, because it contains {other}")));
    }
    progress(format!("deleting Namespace {name} in the member"));
    delete(&namespaces(member), Place::Member, "Namespace", name).await?;
    Ok(None)
}

/// Finds an object in the namespace that is not [`INCIDENTAL`].
async fn find_other_object(member: &Client, namespace: &str) -> Result<Option<String>, kube::Error> {
    let discovery = kube::discovery::Discovery::new(member.clone()).run().await?;
    for group in discovery.groups() {
        for (resource, capabilities) in group.recommended_resources() {
            let listable = capabilities.supports_operation(kube::discovery::verbs::LIST);
            if capabilities.scope != kube::discovery::Scope::Namespaced || !listable {
                continue;
            }
            let objects: Api<DynamicObject> = Api::namespaced_with(member.clone(), namespace, &resource);
            let list = match objects.list_metadata(&ListParams::default().limit(PAGE)).await {
                // Skip aggregated APIs that advertise a resource but cannot list it, or are unavailable.
                Err(kube::Error::Api(status)) if matches!(status.code, 404 | 405 | 503) => continue,
                other => other?,
            };
            for object in list.items {
                let name = object.name_any();
                let incidental =
                    |(kind, known): &(&str, &str)| *kind == resource.kind && (known.is_empty() || *known == name);
                // Ignore terminating objects, and token Secrets, which are deleted with their ServiceAccount.
                let is_terminating = object.metadata.deletion_timestamp.is_some()
                    || object.annotations().contains_key("kubernetes.io/service-account.name");
                if !is_terminating && !INCIDENTAL.iter().any(incidental) {
                    return Ok(Some(format!("{} {name}", resource.kind)));
                }
            }
        }
    }
    Ok(None)
}

/// Deletes an object; it is not an error if it does not exist.
pub(crate) async fn delete(
    objects: &Api<DynamicObject>,
    place: Place,
    kind: &str,
    name: &str,
) -> Result<(), ControlError> {
    match objects.delete(name, &DeleteParams::background()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        other => other.map(|_| ()).map_err(ControlError::api(format!("delete {kind} {name}"), place)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_entry_without_a_load_balancer_has_no_targets() {
        let record = json!({"status": {"dns": [
            {"cluster": "c1", "loadBalancer": {"ingress": [{"ip": "10.0.0.1"}]}},
            {"cluster": "c2", "loadBalancer": {}},
        ]}});
        let held: Vec<bool> = ["c1", "c2", "c3"].iter().map(|cluster| has_targets(&record, cluster)).collect();
        assert_eq!(held, [true, false, false]);
        assert!(!has_targets(&json!({}), "c1"));
    }
}
