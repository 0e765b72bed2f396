//! Runs the publisher conformance suite against a real etcd, through a proxy that drops requests and responses.

#![allow(clippy::panic, reason = "the panic lists the failed cases")]

use std::sync::Arc;

use battery::{Subject, Trouble};
use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_etcd::Etcd;
use mcdns_plan::{ManagerId, Ownership, RecordSet};
use mcdns_publish::Publisher;
use mcdns_skydns::{Prefix, Service};
use serde_json::json;
use support::{
    etcd::Etcd as Server,
    proxy::{CallFault, Proxy},
};
use tokio::runtime::Handle;

/// Password of all users.
const PASSWORD: &str = "test password";

struct EtcdSubject {
    apex: OwnerName,
    server: Server,
    proxy: Proxy,
    password_file: std::path::PathBuf,
}

impl EtcdSubject {
    async fn new() -> Self {
        let apex = OwnerName::parse("example.com").expect("a name");
        let server = Server::start().await;
        let proxy = Proxy::grpc(server.address());
        let password_file = server.folder().join("password");
        std::fs::write(&password_file, PASSWORD).expect("a file");
        let all = etcd_client::Permission::read_write("/skydns/").with_prefix();
        server.enable_auth("mcdns", PASSWORD, all).await;
        Self { apex, server, proxy, password_file }
    }

    fn section(&self, endpoint: &str) -> serde_json::Value {
        json!({
            "endpoints": [endpoint], "username": "mcdns", "passwordFile": self.password_file.to_str(),
            "nameServers": {"ns1": ["192.0.2.53", "2001:db8::53"]},
        })
    }
}

impl Subject for EtcdSubject {
    fn apex(&self) -> OwnerName {
        self.apex.clone()
    }

    fn publisher(&self, manager: &ManagerId) -> Arc<dyn Publisher> {
        let section = self.section(&self.proxy.url());
        mcdns_etcd::open("etcd", std::slice::from_ref(&self.apex), manager, &section).expect("settings")
    }

    /// Writes the keys in the format of external-dns.
    fn put_foreign<'a>(&'a self, owner: &'a OwnerName, set: RecordSet) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let mut client = self.server.root(PASSWORD).await;
            let key = Prefix::default().key(owner).expect("a key");
            for (index, value) in set.values().into_iter().enumerate() {
                let ttl = set.ttl.unwrap_or_default();
                let service = match set.record_type {
                    RecordType::TXT => Service { text: value.trim_matches('"').to_owned(), ..Service::default() },
                    _ => Service { host: value, ..Service::default() },
                };
                let service = Service { ttl, targetstrip: 1, ..service };
                let label = format!("/{:04x}{index:04x}", set.record_type.0);
                client.put([&*key, label.as_bytes()].concat(), service.encode(), None).await.expect("a put");
            }
            true
        })
    }

    fn sets<'a>(&'a self, owner: &'a OwnerName) -> BoxFuture<'a, Vec<RecordSet>> {
        Box::pin(async move {
            let section = self.section(&self.server.endpoint());
            let nobody: ManagerId = "nobody".parse().expect("a manager");
            let reader = Etcd::open("reader", std::slice::from_ref(&self.apex), &nobody, &section).expect("settings");
            let mut zone = reader.read(&self.apex).await.expect("a successful read");
            let current_name = zone.names.remove(owner);
            let mut sets: Vec<RecordSet> = current_name
                .iter()
                .flat_map(|current_name| {
                    current_name.all_sets().filter(|(_, ownership)| **ownership != Ownership::Ours)
                })
                .map(|(set, _)| set.clone())
                .collect();
            sets.sort();
            sets
        })
    }

    fn fail(&self, calls: usize, failure: Trouble) -> bool {
        match failure {
            Trouble::Fails => self.proxy.fail(calls, CallFault::LoseRequest),
            Trouble::Crash => self.proxy.fail(calls, CallFault::Cut(0)),
            // The response of an overloaded server.
            Trouble::Throttled => self.proxy.fail(calls, CallFault::Throttle),
        }
        true
    }

    /// Makes writes of the name fail by revoking the permission for its keys.
    fn poison(&self, owner: &OwnerName, poisoned: bool) -> bool {
        let key = Prefix::default().key(owner).expect("a key");
        let all = || etcd_client::Permission::read_write("/skydns/").with_prefix();
        tokio::task::block_in_place(|| {
            Handle::current().block_on(async {
                let mut client = self.server.root(PASSWORD).await;
                if poisoned {
                    let revoke = etcd_client::RoleRevokePermissionOptions::new().with_prefix();
                    client.role_revoke_permission("mcdns", "/skydns/", Some(revoke)).await.expect("a revocation");
                    let end = [&*key, b"0"].concat();
                    for permission in [
                        etcd_client::Permission::read_write("/skydns/").with_range_end(key.clone()),
                        etcd_client::Permission::read(key).with_range_end(end.clone()),
                        etcd_client::Permission::read_write(end).with_range_end("/skydns0"),
                    ] {
                        client.role_grant_permission("mcdns", permission).await.expect("a permission");
                    }
                } else {
                    client.role_grant_permission("mcdns", all()).await.expect("a permission");
                }
            });
        });
        true
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passes_the_conformance_suite() {
    let outcome = battery::run(&|| Box::pin(async { Box::new(EtcdSubject::new().await) as Box<dyn Subject> })).await;
    if let Err(failures) = outcome {
        panic!("{failures}");
    }
}
