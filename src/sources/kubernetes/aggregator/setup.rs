//! Builds the aggregator, the task that merges the messages of all Kubernetes watches into batches of changes. Each of
//! its parts gets its objects from the state directory.

use std::sync::Arc;

use mcdns_model::{ClusterName, Inventories, Observation, Scope, collections::SortedMap};
use tokio::sync::mpsc;

use super::{
    Aggregator, Changes, HealthStatus, Host, InitialSync, MemberInventory, Members, Pending, Reporter, Sender,
    SenderId, discovery::take_disabled, host::HostSetup, members::Objects,
};
use crate::{
    kubernetes::{
        Clients, Kubernetes, connector::ConnectorContext, member::MemberContext, report::WatchStats, resource,
        watch::ListQueue,
    },
    objects::{ResourceType, discovery_resources},
};

/// Capacity of the aggregator's inbox. A message holds one chunk of a watch, and a full inbox pauses the watch.
const INBOX_CAPACITY: usize = 256;

impl Aggregator {
    /// Starts the watches of the host. `clients` receives the clients of the members.
    pub(in crate::kubernetes) fn new(setup: Kubernetes, clients: Clients) -> Self {
        let Kubernetes { client, options, discovery, karmada, .. } = setup;
        let namespace = &options.system_namespace;
        let discovered = discovery_resources(&discovery);
        let mut inventories = Inventories::new(namespace);
        let recovered = setup.recovered.into_iter().map(|(key, object)| (inventories.recover(key, &object), object));
        let mut recovered: Objects = recovered.collect();
        let disabled = take_disabled(&mut recovered, &discovered);
        let sync = InitialSync::new(!recovered.is_empty(), !discovered.is_empty());
        let (of_host, of_members) = split_by_cluster(recovered);

        let mut in_host = resource::of_host(namespace, &options.endpoint_groups, options.host_only);
        in_host.extend(resource::of_discovery(&discovered, namespace, ResourceType::is_in_host));
        resource::limit_argocd(&mut in_host, discovery.inventories.argocd_namespace.as_deref());
        let mut in_members = resource::of_member(&options.selector);
        in_members.extend(resource::of_discovery(&discovered, namespace, |row| !row.is_in_host()));

        let inventory = MemberInventory::new(inventories, discovery.inventories.karmada_members, options.host_only);
        let connector = ConnectorContext {
            host: client.clone(),
            karmada: karmada.clone().or_else(|| client.clone()),
            namespace: namespace.clone(),
            inventories: discovery.inventories,
            token_files: setup.token_files,
            secrets: Arc::new(WatchStats::new("Secret")),
            connect: setup.connect,
            clients,
        };
        let context = MemberContext {
            connector: Arc::new(connector),
            health: options.health,
            resources: in_members,
            annotation_prefix: setup.annotation_prefix,
            interner: Arc::default(),
            list_queue: ListQueue::default(),
            is_site: setup.is_site,
        };
        let (inbox, messages) = mpsc::channel(INBOX_CAPACITY);
        let sender = Sender::new(SenderId::default(), inbox.clone());
        let report_reader = setup.report_reader;
        let host =
            client.map(|client| HostSetup { client, karmada, resources: in_host, recovered: of_host, report_reader });
        let mut aggregator = Self {
            host: host.map_or_default(|host| Host::start(host, &options, &context, &sender)),
            inventory,
            members: Members::new(context, inbox, of_members),
            health: HealthStatus::new(options.health),
            sync,
            pending: Pending::default(),
            reporter: Reporter::default(),
            messages,
        };
        let observations = disabled.into_iter().map(|(key, object)| Observation { key, object }).collect();
        aggregator.apply_host_changes(Changes { observations, ..Changes::default() });
        aggregator.apply_host_changes(setup.contexts.entries(namespace));
        // Without a host, there is nothing to wait for.
        aggregator.sync.check_host(&aggregator.host);
        aggregator
    }
}

/// Returns the objects of the host, and those of each member.
fn split_by_cluster(objects: Objects) -> (Objects, SortedMap<ClusterName, Objects>) {
    let mut of_host = Objects::new();
    let mut of_members: SortedMap<ClusterName, Objects> = SortedMap::new();
    for (key, object) in objects {
        match &key.scope {
            Scope::Host => of_host.insert(key, object),
            Scope::Member(cluster) => of_members.entry(Arc::clone(cluster)).or_default().insert(key, object),
            Scope::World => None,
        };
    }
    (of_host, of_members)
}
