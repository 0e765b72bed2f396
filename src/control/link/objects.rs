//! Builds the manifests that `mcdns link` applies. docs/reference/permissions.md lists the permissions in them.
//!
//! In the host cluster of every other server site, a site gets an *inbox*: a namespace to which it writes its
//! SiteReports and its heartbeat Lease.

use data_encoding::BASE64;
use mcdns_api::{
    site::{self, AGENT_SHARDS, HEARTBEAT_LEASE, Role, SERVER_SHARDS, inbox},
    token::{EXPIRES_ANNOTATION, SERVICE_ACCOUNT_ANNOTATION},
};
use serde_json::{Value, json};

use super::Site;
use crate::join::{Planned, Token};

/// The name of the ServiceAccount, its Role and the quota in an inbox.
pub(super) const ACCOUNT: &str = "mcdns-site";
/// The key in that quota that limits the number of SiteReport objects.
pub(super) const REPORT_COUNT: &str = "count/sitereports.mcdns.io";
/// Annotation of created objects: `namespace/name` of the Site that they belong to.
pub(super) const OWNER_ANNOTATION: &str = "mcdns.io/site";
/// The name of the Secret with a server's DNSSEC keys, and of the Role with which the server that has the inbox reads
/// it.
const KEYS: &str = "mcdns-keys";
const RBAC: &str = "rbac.authorization.k8s.io";
const COORDINATION: &str = "coordination.k8s.io";

/// The namespace and name of a ServiceAccount.
pub(super) type Account = (String, String);

/// Builds the objects that belong to one site.
#[derive(Clone, Copy)]
pub(super) struct Objects<'a> {
    /// The system namespace.
    pub(super) system: &'a str,
    /// The name of the site.
    pub(super) name: &'a str,
}

impl Objects<'_> {
    /// The Site.
    pub(super) fn site(self, site: &Site) -> Planned {
        let mut object =
            self.object(site::API_VERSION, site::KIND, Some(self.system), self.name, json!({"spec": site.spec}));
        for (key, value) in &site.metadata.annotations {
            object.0["metadata"]["annotations"][key] = value.as_str().into();
        }
        object
    }

    /// The Secret in which the site `holder` keeps its token for this server.
    pub(super) fn secret(self, holder: &str, token: &Token) -> Planned {
        let fields = json!({"type": "Opaque", "data": {"token": BASE64.encode(token.secret.as_bytes())}});
        let mut secret = self.object("v1", "Secret", Some(self.system), &inbox(self.name), fields);
        let annotations = &mut secret.0["metadata"]["annotations"];
        annotations[SERVICE_ACCOUNT_ANNOTATION] = format!("{}/{ACCOUNT}", inbox(holder)).into();
        annotations[EXPIRES_ANNOTATION] = token.expires.as_str().into();
        secret
    }

    /// The Secret at another server into which Kubernetes writes the site's non-expiring token.
    pub(super) fn token_source(self) -> Planned {
        let fields = json!({"type": "kubernetes.io/service-account-token"});
        let mut secret = self.object("v1", "Secret", Some(&inbox(self.name)), "mcdns-token", fields);
        secret.0["metadata"]["annotations"]["kubernetes.io/service-account.name"] = ACCOUNT.into();
        secret
    }

    /// The ServiceAccount in the site's inbox, as which the site authenticates there.
    pub(super) fn account(self) -> Planned {
        self.object("v1", "ServiceAccount", Some(&inbox(self.name)), ACCOUNT, json!({}))
    }

    /// The site's inbox at another server, with its quota and RBAC objects. `pods` is that server's ServiceAccount.
    pub(super) fn inbox(self, role: Role, pods: &Account) -> Vec<Planned> {
        let namespace = inbox(self.name);
        let (account, here) = ((namespace.clone(), ACCOUNT.to_owned()), Some(namespace.as_str()));
        let shards = if role == Role::Server { SERVER_SHARDS } else { AGENT_SHARDS };
        // A report is too large for one object, so it is stored in parts (shards). It needs one SiteReport as an index,
        // and two per part that are written in turn.
        let quota = json!({"spec": {"hard": {
            (REPORT_COUNT): (2 * shards + 1).to_string(), "count/leases.coordination.k8s.io": "1",
        }}});
        let mut all = vec![
            self.object("v1", "Namespace", None, &namespace, json!({})),
            self.object("v1", "ResourceQuota", here, ACCOUNT, quota),
            self.account(),
        ];
        let mut rules = vec![
            rule("mcdns.io", &["sitereports"], &["get", "list", "watch", "create", "update"]),
            rule(COORDINATION, &["leases"], &["create"]),
            renew_heartbeat(),
            only(ACCOUNT, rule("", &["serviceaccounts/token"], &["create"])),
        ];
        if role == Role::Server {
            let keys = |verbs: &[&str]| only(KEYS, rule("", &["secrets"], verbs));
            rules.extend([rule("", &["secrets"], &["create"]), keys(&["list", "watch", "update"])]);
            all.extend(self.grant(None, &namespace, &account, &read_reports()));
            all.extend(self.grant(here, KEYS, pods, &[keys(&["list", "watch"])]));
        }
        all.extend(self.grant(here, ACCOUNT, &account, &rules));
        all
    }

    /// The rights that the site's Pods gain in their own host.
    pub(super) fn rights(self, role: Role, pods: &Account) -> Vec<Planned> {
        let name = format!("mcdns-linked-{}", self.name);
        let mut all = Vec::new();
        let mut rules = vec![rule("mcdns.io", &["sites/status"], &["patch"])];
        if role == Role::Server {
            rules.extend([
                renew_heartbeat(),
                // Cordon and undrain requests for other sites are annotations of this Site, which the leader removes
                // once they are in its report. Executing such requests needs the chart's `admin.hostActions`.
                only(self.name, rule("mcdns.io", &["sites"], &["patch"])),
                rule("mcdns.io", &["drains"], &["patch"]),
            ]);
            // The leader writes a version annotation on each configuration object that sites share.
            let annotate = [
                rule("multiclusterdns.kubefed.io", &["servicednsrecords", "ingressdnsrecords"], &["patch"]),
                rule("externaldns.k8s.io", &["dnsendpoints"], &["patch"]),
                rule("mcdns.io", &["trafficpolicies"], &["patch"]),
                rule("types.kubefed.io", &["federatedservices", "federatedingresses"], &["patch"]),
            ];
            all.extend(self.grant(None, &name, pods, &[&read_reports()[..], &annotate[..]].concat()));
        }
        all.extend(self.grant(Some(self.system), &name, pods, &rules));
        all
    }

    /// A role and its binding, which are cluster-wide without a namespace.
    fn grant(self, namespace: Option<&str>, name: &str, account: &Account, rules: &[Value]) -> [Planned; 2] {
        let (version, kind) = (format!("{RBAC}/v1"), if namespace.is_some() { "Role" } else { "ClusterRole" });
        let binding = json!({
            "roleRef": {"apiGroup": RBAC, "kind": kind, "name": name},
            "subjects": [{"kind": "ServiceAccount", "namespace": account.0, "name": account.1}],
        });
        [
            self.object(&version, kind, namespace, name, json!({"rules": rules})),
            self.object(&version, &format!("{kind}Binding"), namespace, name, binding),
        ]
    }

    fn object(self, api_version: &str, kind: &str, namespace: Option<&str>, name: &str, mut fields: Value) -> Planned {
        fields["apiVersion"] = api_version.into();
        fields["kind"] = kind.into();
        fields["metadata"] = json!({
            "annotations": {OWNER_ANNOTATION: format!("{}/{}", self.system, self.name)},
            "labels": {"app.kubernetes.io/managed-by": "mcdns"},
            "name": name,
        });
        if let Some(namespace) = namespace {
            fields["metadata"]["namespace"] = namespace.into();
        }
        fields.sort_all_objects();
        Planned(fields)
    }
}

fn read_reports() -> [Value; 2] {
    let read = ["get", "list", "watch"];
    [rule("mcdns.io", &["sitereports"], &read), only(HEARTBEAT_LEASE, rule(COORDINATION, &["leases"], &read))]
}

fn renew_heartbeat() -> Value {
    only(HEARTBEAT_LEASE, rule(COORDINATION, &["leases"], &["get", "patch"]))
}

fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
}

/// Limits a rule to the object with this name.
fn only(name: &str, mut rule: Value) -> Value {
    rule["resourceNames"] = json!([name]);
    rule
}
