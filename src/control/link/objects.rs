//! Builds the manifests that `mcdns link` applies. docs/reference/permissions.md lists the permissions in them.
//!
//! In the host cluster of every other server site, a site gets an *inbox*: a namespace to which it writes its
//! SiteReports and its heartbeat Lease.

use data_encoding::BASE64;
use mcdns_crds::{
    resources::{
        DRAINS, EXTERNAL_DNS_ENDPOINTS, FEDERATED_INGRESSES, FEDERATED_SERVICES, INGRESS_RECORDS, LEASES, NAMESPACES,
        POLICIES, REPORTS, RESOURCE_QUOTAS, Resource, SECRETS, SERVICE_ACCOUNTS, SERVICE_RECORDS, SITES,
    },
    site::{AGENT_SHARDS, HEARTBEAT_LEASE, Role, SERVER_SHARDS, inbox},
    token::{EXPIRES_ANNOTATION, SERVICE_ACCOUNT_ANNOTATION},
};
use serde_json::json;

use super::Site;
use crate::join::{Planned, Rule, Token};

/// The name of the ServiceAccount, its Role and the quota in an inbox.
pub(super) const ACCOUNT: &str = "mcdns-site";
/// The key in that quota that limits the number of SiteReport objects.
pub(super) const REPORT_COUNT: &str = "count/sitereports.mcdns.io";
/// Annotation of created objects: `namespace/name` of the Site that they belong to.
pub(super) const OWNER_ANNOTATION: &str = "mcdns.io/site";
/// The name of the Secret with a server's DNSSEC keys, and of the Role with which the server that has the inbox reads
/// it.
const KEYS: &str = "mcdns-keys";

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
        let mut object = self.object(SITES, Some(self.system), self.name).with_spec(&site.spec);
        object.metadata.annotations.extend(site.metadata.annotations.clone());
        object
    }

    /// The Secret in which the site `holder` keeps its token for this server.
    pub(super) fn secret(self, holder: &str, token: &Token) -> Planned {
        let mut secret = self.object(SECRETS, Some(self.system), &inbox(self.name));
        secret.secret_type = Some("Opaque");
        secret.data.insert("token", BASE64.encode(token.secret.as_bytes()));
        secret
            .with_annotation(SERVICE_ACCOUNT_ANNOTATION, format!("{}/{ACCOUNT}", inbox(holder)))
            .with_annotation(EXPIRES_ANNOTATION, &token.expires)
    }

    /// The Secret at another server into which Kubernetes writes the site's non-expiring token.
    pub(super) fn token_source(self) -> Planned {
        self.object(SECRETS, Some(&inbox(self.name)), "mcdns-token").for_token_of(ACCOUNT)
    }

    /// The ServiceAccount in the site's inbox, as which the site authenticates there.
    pub(super) fn account(self) -> Planned {
        self.object(SERVICE_ACCOUNTS, Some(&inbox(self.name)), ACCOUNT)
    }

    /// The site's inbox at another server, with its quota and RBAC objects. `pods` is that server's ServiceAccount.
    pub(super) fn inbox(self, role: Role, pods: &Account) -> Vec<Planned> {
        let namespace = inbox(self.name);
        let account = (namespace.clone(), ACCOUNT.to_owned());
        let here = Some(namespace.as_str());
        let shards = if role == Role::Server { SERVER_SHARDS } else { AGENT_SHARDS };
        // A report is too large for one object, so it is stored in parts (shards). It needs one SiteReport as an index,
        // and two per part that are written in turn.
        let limits = json!({(REPORT_COUNT): (2 * shards + 1).to_string(), "count/leases.coordination.k8s.io": "1"});
        let mut all = vec![
            self.object(NAMESPACES, None, &namespace),
            self.object(RESOURCE_QUOTAS, here, ACCOUNT).with_spec(json!({"hard": limits})),
            self.account(),
        ];
        let mut rules = vec![
            Rule::on(REPORTS, &["get", "list", "watch", "create", "update"]),
            Rule::on(LEASES, &["create"]),
            renew_heartbeat(),
            Rule::own_token(ACCOUNT),
        ];
        if role == Role::Server {
            rules.push(Rule::on(SECRETS, &["create"]));
            rules.push(Rule::on(SECRETS, &["list", "watch", "update"]).only(KEYS));
            all.extend(self.grant(None, &namespace, &account, read_reports()));
            all.extend(self.grant(here, KEYS, pods, vec![Rule::on(SECRETS, &["list", "watch"]).only(KEYS)]));
        }
        all.extend(self.grant(here, ACCOUNT, &account, rules));
        all
    }

    /// The rights that the site's Pods gain in their own host.
    pub(super) fn rights(self, role: Role, pods: &Account) -> Vec<Planned> {
        let name = format!("mcdns-linked-{}", self.name);
        let mut all = Vec::new();
        let mut rules = vec![Rule::new(&[SITES.group], &["sites/status"], &["patch"])];
        if role == Role::Server {
            rules.extend([
                renew_heartbeat(),
                // Cordon and undrain requests for other sites are annotations of this Site, which the leader removes
                // once they are in its report. Executing such requests needs the chart's `admin.hostActions`.
                Rule::on(SITES, &["patch"]).only(self.name),
                Rule::on(DRAINS, &["patch"]),
            ]);
            let mut everywhere = read_reports();
            // The leader writes a version annotation on each configuration object that sites share.
            everywhere.extend([
                Rule::new(&[SERVICE_RECORDS.group], &[SERVICE_RECORDS.plural, INGRESS_RECORDS.plural], &["patch"]),
                Rule::on(EXTERNAL_DNS_ENDPOINTS, &["patch"]),
                Rule::on(POLICIES, &["patch"]),
                Rule::new(
                    &[FEDERATED_SERVICES.group],
                    &[FEDERATED_SERVICES.plural, FEDERATED_INGRESSES.plural],
                    &["patch"],
                ),
            ]);
            all.extend(self.grant(None, &name, pods, everywhere));
        }
        all.extend(self.grant(Some(self.system), &name, pods, rules));
        all
    }

    fn grant(self, namespace: Option<&str>, name: &str, account: &Account, rules: Vec<Rule>) -> [Planned; 2] {
        Planned::grant(namespace, name, (&account.0, &account.1), rules).map(|object| self.owned(object))
    }

    fn object(self, resource: Resource, namespace: Option<&str>, name: &str) -> Planned {
        self.owned(Planned::new(resource, namespace, name))
    }

    fn owned(self, object: Planned) -> Planned {
        object.with_annotation(OWNER_ANNOTATION, format!("{}/{}", self.system, self.name))
    }
}

fn read_reports() -> Vec<Rule> {
    let read = ["get", "list", "watch"];
    vec![Rule::on(REPORTS, &read), Rule::on(LEASES, &read).only(HEARTBEAT_LEASE)]
}

fn renew_heartbeat() -> Rule {
    Rule::on(LEASES, &["get", "patch"]).only(HEARTBEAT_LEASE)
}
