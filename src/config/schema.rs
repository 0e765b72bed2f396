//! The keys of the settings file.
//!
//! Paths, variable names, suggestions and the JSON Schema all derive from these types. To add a setting, add a field
//! here and read it through [`crate::layers::Layers`]; the compiler warns about a field that is never read.

use schemars::{JsonSchema, generate::SchemaSettings};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::field::{Entries, Field, List, Mapping, Named, Values};
#[allow(clippy::wildcard_imports, reason = "every format is used here")]
use crate::formats::*;

/// The JSON Schema of the settings file, given each provider's name and its keys with their descriptions.
pub fn schema(providers: &[(&str, &[(&str, &str)])]) -> Value {
    let mut schema = SchemaSettings::draft07().into_generator().into_root_schema_for::<Document>().to_value();
    schema["title"] = json!("mcdns settings");
    schema["required"] = json!(["version"]);
    for (name, keys) in providers {
        let section = &mut schema["properties"]["publish"]["properties"]["to"]["items"]["properties"][name];
        let keys: Map<_, _> = keys.iter().map(|&(key, help)| (key.to_owned(), json!({"description": help}))).collect();
        section["properties"] = keys.into();
        section["additionalProperties"] = false.into();
    }
    schema
}

/// Declares one struct per mapping, with one `key: Type, "description";` line per key.
macro_rules! sections {
    ($($name:ident { $($key:ident: $type:ty, $description:literal;)* })*) => {$(
        #[derive(Deserialize, JsonSchema)]
        #[serde(rename_all = "camelCase", deny_unknown_fields)]
        pub(crate) struct $name {
            $(#[schemars(description = $description)] pub(crate) $key: Field<$type>,)*
        }
    )*};
}

sections! {
    Document {
        version: Version, "Version of the file format.";
        state_dir: FilePath, "Directory for state that survives restarts.";
        sources: Sources, "Where records come from.";
        serve: Serve, "The DNS server.";
        member_selector: Selector, "Label selector for objects in member clusters.";
        empty_levels: Fallback, "Whether a level without targets falls back by CNAME or is omitted.";
        status_entries: StatusFilter, "Which clusters appear in record status.";
        allow_loopback_targets: Switch, "Whether loopback addresses may be published and probed, for demos and tests.";
        clients: Clients, "Where clients are, for proximity.";
        probes: Probes, "Health checks of addresses.";
        self_check: SelfCheck, "The leader's checks of delegations, the DNS Service and the tiers of linked sites.";
        deletion_guard: DeletionGuard, "When mass deletions are held.";
        dns_endpoints: DnsEndpoints, "API groups of DNSEndpoints.";
        publish: Publish, "Publishing to other DNS systems.";
        webhook: Webhook, "The webhook that external-dns writes to.";
        admin: Admin, "The admin API and the console.";
        history: History, "Limits of the change history.";
        findings: Findings, "How findings count.";
        log: Log, "Logging.";
        tracing: Tracing, "Trace export.";
        site: Site, "This installation among linked sites.";
    }
    Findings {
        accept: List<Accept>, "Warnings that count as information.";
    }
    Accept {
        code: Text, "The code or the reason of the warning.";
        subject: Text, "Its object, or else its file, as `mcdns findings` shows it; a final * stands for any text. By default all.";
    }
    SelfCheck {
        interval: Time, "Time between checks; 0s turns them off.";
        resolver: ParentServer, "Resolver that finds the servers of parent zones, instead of the first in /etc/resolv.conf.";
        service: ServiceName, "The DNS Service in the host cluster, as namespace/name. The chart sets it.";
    }
    Site {
        name: SiteName, "Name under which other sites know this one.";
        role: Role, "Whether this site serves DNS, or only reports its clusters.";
        join: Switch, "Whether to create no key, publish nothing and stay unready until linked.";
        copies: Copies, "Which copy of an object applies at this site when linked sites have different ones.";
    }
    Sources {
        directory: FilePath, "Federation directory.";
        hosts: FilePath, "A hosts(5) file that replaces the resolver.";
        kubernetes: Kubernetes, "The host cluster and its members.";
        skydns: SkyDns, "SkyDNS keys in etcd.";
        discovery: Discovery, "Names from the objects in members, without record objects.";
        cluster_set: ClusterSet, "The zone of the MCS API, from ServiceImports.";
        karmada: Karmada, "Clusters and services of Karmada; {} if the host is its API server.";
        argocd: ArgoCd, "Members from the cluster Secrets of Argo CD; {} for the default namespace.";
        eks: Eks, "Limits of IAM authentication to EKS members.";
        token_files: List<TokenFile>, "Tokens for the members that have no credential of their own.";
        nacos: List<Nacos>, "Services in Nacos.";
    }
    Discovery {
        domain: Text, "Name of the Domain for three-level names.";
        from: Values<DiscoverySource>, "The sources to read.";
        selector: Selector, "Label selector for the objects whose annotations and routes are read.";
        annotation_prefix: AnnotationPrefix, "Replaces the prefixes of external-dns, like its `--annotation-prefix`.";
        ttl: RecordTtl, "TTL of discovered names for which no annotation or TrafficPolicy sets one; by default 30, and 60 at providers.";
    }
    ClusterSet {
        zone: Apex, "The zone.";
        cluster: Text, "The importing cluster whose view is served by default.";
    }
    Karmada {
        kubeconfig: FilePath, "Kubeconfig of the Karmada API server.";
        members: KarmadaRoute, "How the members of Karmada are read.";
    }
    ArgoCd {
        namespace: Text, "Namespace of Argo CD in the host cluster.";
    }
    Eks {
        servers: Values<Text>, "Host names that may receive IAM tokens; * stands for any text.";
        roles: Values<Text>, "ARNs of the roles that may be assumed; * stands for any text.";
    }
    TokenFile {
        file: FilePath, "File with a bearer token. It is reread as it rotates.";
        servers: Values<Text>, "API servers that may receive it, as host or host:port; * stands for any text.";
    }
    Nacos {
        servers: Values<Text>, "Addresses of the servers, as host:port of their HTTP API.";
        id: Text, "Name of the Nacos cluster, equal at the linked sites that read it.";
        namespace: Text, "ID of the namespace in Nacos.";
        group: Text, "The group of the services.";
        target_namespace: Text, "The Kubernetes namespace that the names get.";
        username: Text, "User for a server that requires a login.";
        password_file: FilePath, "File with the password.";
    }
    Kubernetes {
        enabled: Switch, "Whether to observe Kubernetes. If unset, this depends on the other sources.";
        kubeconfig: FilePath, "Kubeconfig of the host cluster.";
        context: Text, "Kubeconfig context.";
        host_only: Switch, "Answer from record status, without contacting members.";
        system_namespace: Text, "Namespace of Domains and KubeFedClusters.";
        health: Health, "Member health checks.";
        lease: Lease, "Leader election.";
        writes_per_second: WriteRate, "Average write rate of statuses and DNSEndpoints; at least 10.";
    }
    Health {
        mode: Mode, "Who maintains the status of KubeFedClusters.";
        period: Interval, "Probe interval.";
        timeout: Interval, "Probe timeout.";
        failure_threshold: Threshold, "Consecutive failures until unready.";
        success_threshold: Threshold, "Consecutive successes until ready.";
        grace: Time, "How long unready clusters keep their targets.";
    }
    Lease {
        name: Text, "Name of the Lease.";
        identity: Text, "Name of this replica.";
        duration: LeaseTime, "Failover time, 3s to 2m.";
    }
    SkyDns {
        endpoints: Values<EtcdUrl>, "HTTP or HTTPS URLs of etcd.";
        zones: Values<SkyDnsZone>, "Zones to serve; a CIDR means its reverse zones.";
        prefix: Text, "Key prefix.";
        min_lease_ttl: MinTtl, "Minimum TTL of leased keys; 0 selects the default.";
        max_lease_ttl: MaxTtl, "Maximum TTL of leased keys; 0 selects the default.";
        username: Text, "The etcd user.";
        password_file: FilePath, "File with the password.";
        ca: FilePath, "CA bundle (PEM).";
        certificate: FilePath, "Client certificate (PEM).";
        key: FilePath, "Client key (PEM).";
    }
    Serve {
        advertise: Values<Advertised>, "Default name server addresses.";
        listen: Entries<Listen>, "Listeners.";
        nsid: Nsid, "NSID: text, or hex after 0x.";
        version: ShortText, "Answer to version.bind.";
        identity: ShortText, "Answer to id.server.";
        cookies: Cookies, "DNS cookies.";
        rate_limit: RateLimit, "Response rate limiting.";
        query_log: QueryLog, "The query log.";
        dnstap: Dnstap, "Export by dnstap.";
        user: User, "The user, or user:group, to become after binding.";
        handover: NewPath, "Socket for zero-downtime restarts.";
        lame_duck: Time, "How long to fail readiness and keep answering after SIGTERM.";
        workers: Workers, "UDP threads per address.";
        rotate_addresses: Switch, "Whether generated addresses change their order from answer to answer.";
        keys: List<TsigKey>, "TSIG keys.";
        transfer: Transfer, "Defaults and limits for zone transfers.";
        zones: List<Zone>, "Settings of individual zones.";
        views: List<View>, "Different addresses for different clients; the first match applies.";
    }
    View {
        name: ViewName, "Unique name, for publishers and the annotation mcdns.io/view.";
        clients: Values<Range>, "Source addresses that select the view: networks, public or private; by default all.";
        addresses: Values<Range>, "Generated addresses in the view: networks, public or private; by default all.";
    }
    Listen {
        address: Socket, "Address and port.";
        transports: Values<Protocol>, "Transports on this address.";
        certificate: Certificate, "Certificate chain (PEM), leaf first.";
        key: PrivateKey, "Private key (PEM).";
        path: HttpPath, "Path for DNS over HTTPS.";
        payload: Payload, "Maximum UDP response, 512 to 4096 bytes.";
        transfers: Switch, "Whether zone transfers are allowed.";
        rate_limit: Switch, "Whether the rate limit applies.";
        connections: Positive, "Maximum open connections.";
        connections_per_client: Positive, "Maximum connections per address or IPv6 /64.";
        idle_timeout: IdleTime, "Maximum idle time.";
        lifetime: Time, "Maximum connection age.";
    }
    Cookies {
        enabled: Switch, "Whether to issue server cookies; on by default with rate limiting or a secret.";
        secret: CookieSecret, "32 hex digits, quoted.";
        other_secret: CookieSecret, "Also accepted, for rotation.";
        secret_file: CookieFile, "File with one or both secrets, one per line.";
    }
    RateLimit {
        responses_per_second: Rate, "Limit per client network; 0 turns it off.";
        slip: Rate, "Truncate one in N excess responses; 0 drops all.";
        ipv4_prefix: Ipv4Prefix, "Client network size.";
        ipv6_prefix: Ipv6Prefix, "Client network size.";
    }
    QueryLog {
        file: LogPath, "A path, or `log` for the program's log.";
        format: LogFormat, "Line format.";
        sample: Sample, "Log one in N queries.";
    }
    Dnstap {
        socket: NewPath, "The collector's UNIX socket.";
        file: NewPath, "Alternative to socket.";
        sample: Sample, "Export one in N queries.";
        queries: Switch, "Export queries as well as responses.";
    }
    TsigKey {
        name: KeyName, "Unique DNS name, the same on both sides.";
        algorithm: KeyAlgorithm, "An HMAC algorithm, such as hmac-sha256.";
        mac_size: Positive, "Truncated MAC length in bytes.";
        secret: Secret, "The secret in base64.";
        secret_file: Text, "File with base64 or tsig-keygen output.";
    }
    Transfer {
        allow: Values<Cidr>, "Addresses or prefixes with transfer access.";
        keys: Values<KeyName>, "Keys with transfer access.";
        rules: List<Rule>, "Alternative to allow and keys: one rule must match.";
        notify: Entries<Notify>, "Secondaries to notify.";
        notify_source: Values<SourceIp>, "NOTIFY source, one per address family.";
        concurrent: Positive, "Maximum concurrent transfers.";
        history: TransferHistory, "Limits of the IXFR history.";
    }
    TransferHistory {
        changes: Count, "Changes per zone.";
        zone_size: Size, "Size per zone.";
        memory: Size, "Size for all zones.";
    }
    Rule {
        allow: Values<Cidr>, "Addresses or prefixes.";
        keys: Values<KeyName>, "TSIG keys.";
    }
    Notify {
        address: NotifyTarget, "Address, with an optional port.";
        key: KeyName, "TSIG key to sign with.";
        source: SourceIp, "Source address.";
    }
    Zone {
        apex: Apex, "Name of the zone.";
        file: FilePath, "Master file with static records.";
        name_servers: List<NameServer>, "Overrides the master file and Domain.";
        soa: Soa, "Fields of the SOA record.";
        transfer: ZoneTransfer, "Overrides serve.transfer.";
        update: List<Grant>, "Which keys may change which records by dynamic update.";
        dnssec: Dnssec, "Online signing.";
    }
    Grant {
        key: KeyName, "A key from serve.keys.";
        names: Values<Pattern>, "Full names, in which * stands for one or more labels.";
        types: Values<UpdatableType>, "Record types; ANY for all that updates can set.";
    }
    Dnssec {
        enabled: Switch, "Whether answers are signed.";
        algorithm: SigningAlgorithm, "Algorithm of new keys.";
        max_ttl: SignedTtl, "Upper limit of TTLs in signed answers, 1s to 1d; a rollover waits for it.";
        parent_servers: Values<ParentServer>, "Servers that a rollover asks for the DS; by default those of the parent zone.";
    }
    NameServer {
        name: HostName, "Host name.";
        addresses: Values<Ip>, "List of addresses.";
    }
    Soa {
        contact: Mailbox, "Mailbox as a DNS name.";
        refresh: Seconds, "Refresh interval.";
        retry: Seconds, "Retry interval.";
        expire: Seconds, "Expiry time.";
        negative_ttl: Seconds, "TTL of negative answers.";
    }
    ZoneTransfer {
        allow: Values<Cidr>, "Addresses or prefixes with transfer access.";
        keys: Values<KeyName>, "Keys with transfer access.";
        rules: List<Rule>, "Alternative to allow and keys: one rule must match.";
        notify: Entries<Notify>, "Secondaries to notify.";
        notify_source: Values<SourceIp>, "NOTIFY source, one per address family.";
    }
    Selector {
        match_labels: Mapping, "Labels that must have these values.";
        match_expressions: List<Expression>, "Requirements that must all hold.";
    }
    Expression {
        key: Text, "Label name.";
        operator: Operator, "How the label is compared.";
        values: Values<AnyText>, "List of label values.";
    }
    Clients {
        networks: List<ClientNetwork>, "Locations of client networks; the longest prefix wins.";
        geoip_database: FilePath, "A MaxMind database with coordinates or countries, such as GeoLite2-City.mmdb.";
        regions: Named<Region>, "Coordinates by region; those of AWS, Google Cloud and Azure are built in.";
    }
    ClientNetwork {
        cidr: Prefix, "Address or prefix.";
        cluster: Text, "The cluster or external target that these clients are in.";
        region: Level, "Their region; an alternative to cluster.";
        availability_zone: Level, "Their availability zone, with region or cluster.";
    }
    Region {
        latitude: Latitude, "Degrees north, -90 to 90.";
        longitude: Longitude, "Degrees east, -180 to 180.";
    }
    Probes {
        default_check: Switch, "Whether servers connect to the members' load balancers on ports 80 and 443, to notice outages.";
        allowed_networks: Values<Prefix>, "The only networks that are probed; empty allows all.";
        allowed_ports: Values<Ports>, "The only ports or ranges that are probed; empty allows all.";
        vantage_point: VantagePoint, "The name under which this server votes; replicas with one name share one vote.";
        peers: Values<PeerUrl>, "HTTPS URLs of servers whose probe results are read.";
        listen: Socket, "Address at which peers read this server's results.";
        token_file: FilePath, "File with the token that all peers share.";
        certificate: FilePath, "Certificate chain of the listener (PEM), leaf first.";
        key: FilePath, "Private key of the listener (PEM).";
        ca: FilePath, "CA bundle that peers are verified with (PEM).";
    }
    DeletionGuard {
        min_objects: SmallCount, "Deletions that affect fewer objects are not held; 0 turns the guard off.";
        percent: Percent, "Share of a kind in one cluster that must be deleted.";
        published_percent: Percent, "Share of a zone's names that a publisher deletes for one cause within 10m before it holds more; 100 turns that hold off.";
        settle: SettleTime, "How long a deletion in the host cluster waits for more to follow, up to 1m.";
        window: WindowTime, "Deletions in the host cluster that are at most this far apart count together, up to 10m.";
    }
    DnsEndpoints {
        groups: Values<Group>, "Groups to write in, if any.";
        read: Values<Group>, "Further groups to read from.";
        view: Text, "The view that is written; by default the last of serve.views.";
    }
    Publish {
        manager: Manager, "Name of this installation, the same in all its replicas.";
        to: List<Destination>, "Destinations, each with one provider.";
    }
    Destination {
        name: DestinationName, "Unique name for logs, metrics and conditions.";
        zones: Values<Apex>, "Zones to publish.";
        view: ViewName, "The view to publish; required with serve.views.";
        delegate: Values<Apex>, "Served zones whose NS records and glue to keep in their parent zone.";
        policy: PublishPolicy, "Which changes are allowed: `sync`, `upsert-only`, `create-only` or `dry-run`.";
        adopt: Switch, "Whether to take over records without an owner.";
        levels: Values<NameLevel>, "Levels of service names to publish; all by default.";
        empty_levels: Fallback, "Overrides the top-level setting.";
        etcd: Mapping, "Publish to etcd, for CoreDNS.";
        route53: Mapping, "Publish to Amazon Route 53.";
        rfc2136: Mapping, "Publish to a primary name server by dynamic update.";
        webhook: Mapping, "Publish to an external-dns webhook provider.";
        memory: Mapping, "Publish to memory.";
    }
    Webhook {
        listen: Socket, "Address; anyone who reaches it can write the zones.";
        zones: Values<Apex>, "Zones that external-dns may write.";
        emptying: Emptying, "Whether one call may delete all names.";
    }
    Admin {
        listen: Socket, "Address and port.";
        authenticate: Authenticated, "Which requests need loopback or a token; probes and metrics never do.";
        trust_loopback: Switch, "Whether requests from loopback need no token.";
        token_file: FilePath, "File with tokens that may do everything, one per line with an optional name.";
        certificate: FilePath, "Certificate chain (PEM), leaf first; other machines must then use TLS.";
        key: FilePath, "Private key (PEM).";
        client_token_file: FilePath, "File with the token that commands send.";
        client_ca: FilePath, "CA bundle that commands verify the server with (PEM).";
    }
    History {
        changes: Count, "Changes kept in memory.";
        memory: Size, "Memory limit.";
        disk: Size, "Disk limit.";
    }
    Log {
        format: LogFormat, "Line format.";
        level: LogLevel, "Minimum severity.";
    }
    Tracing {
        endpoint: Collector, "URL of an OTLP/gRPC collector.";
        ca: FilePath, "CA bundle (PEM).";
        sample: Threshold, "Export one in N traces.";
    }
}
