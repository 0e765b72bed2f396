# Default values. values.schema.json rejects unknown keys. `cargo xtask generate` copies the comments to the manual.
# Secrets that you name here must be in the release namespace.

# -- Replaces the chart name in object names.
nameOverride: ""
# -- Replaces the whole generated object name.
fullnameOverride: ""
# -- Labels for the pods and every object except CRDs and volume claims. They change neither selectors nor the chart's
# own labels.
commonLabels: {}

crds:
  # -- Create the CRDs. Set it to false if the cluster has any of them; see docs/guides/install.md.
  enabled: true

image:
  # -- Image repository. No image is published, so build your own; see docs/guides/install.md.
  repository: mcdns
  # -- Image tag. Defaults to the chart's appVersion.
  tag: ""
  # -- Image digest (sha256:…). Overrides the tag.
  digest: ""
  # -- IfNotPresent, Always or Never.
  pullPolicy: IfNotPresent
  # -- Names of image pull Secrets.
  pullSecrets: []

# -- Number of pods.
replicas: 2

# -- Namespace of Domains, KubeFedClusters and member Secrets. It must exist, or be the release namespace.
systemNamespace: kube-federation-system

# A Domain for the chart to create. It also sets `sources.discovery.domain` and enables the source `labels`, unless
# `settings` says otherwise. Helm never deletes the Domain. See docs/reference/sources/README.md.
domain:
  # -- Name of the Domain, which is a label of every three-level name: web.shop.NAME.svc.ZONE. Empty creates none.
  name: ""
  # -- Apex of the zone, such as example.com.
  zone: ""
  # -- Host name or address of the zone's name server.
  nameServer: ""
  # -- Namespaces that may claim names in the zone. Empty allows all.
  allowedNamespaces: []
  # -- Name patterns by namespace, each `{namespace, names}`.
  namespaceRules: []
  # -- Reserve the names below NAMESPACE.NAME.svc for their namespace. This also refuses the wildcard `*.ZONE`.
  reserveServiceNames: true

hostMember:
  # -- Make the host cluster a member under this name. The pods read it with their own ServiceAccount, so no
  # token is stored.
  name: ""
  # -- Write a Warning Event on each of the host cluster's Services, Ingresses and routes that has a finding.
  events: false
  # -- HTTP or HTTPS URL of this member's check. See docs/guides/members.md.
  check: ""

# -- ServiceAccount tokens for members that trust the host cluster's issuer, each
# `{name, server, audience, expirationSeconds}`.
# `server` is the HOST or HOST:PORT of the member's API server. `audience` defaults to `https://SERVER`, and
# `expirationSeconds` to 3600. See docs/guides/member-tokens.md.
memberTokens: []

# This installation among linked sites. See docs/reference/sites/linking.md.
site:
  # -- Name under which other sites know this one. Defaults to hostMember.name.
  name: ""
  # -- `server`, or `agent`, which only reports its clusters and opens no port.
  role: server
  # -- Create no key, publish nothing and stay unready until `mcdns link`. Set it for every server that you link.
  join: false
  # -- Which copy of an object applies when sites differ: `newest` if you edit at one site, or `own` if you apply the
  # same objects at every site.
  copies: newest

karmada:
  # -- Secret whose `kubeconfig` key points to the Karmada API server. Enables that source.
  kubeconfigSecret: ""

nacos:
  # -- Secret whose `password` key is used by each entry of `settings.sources.nacos` that has a `username` and no
  # `passwordFile`.
  passwordSecret: ""

report:
  # -- Let the pods and host-only servers use the site report (docs/reference/sites/linking.md). If false, a new pod
  # answers SERVFAIL for the discovered names of a member that is down, and host-only servers have no discovered names.
  enabled: true

hostOnly:
  # -- Answer from the record status and the site report that another mcdns installation writes. Writes nothing, and
  # reads no Secrets except the keys of signed zones.
  enabled: false
  # -- Secret whose `kubeconfig` key points to the host cluster. Leave empty if this cluster is the host cluster.
  kubeconfigSecret: ""

hostReader:
  # -- Create a read-only ServiceAccount and a token Secret for host-only servers in other clusters. It can read the
  # private keys of the zones that `settings` signs.
  create: false
  # -- Name of that ServiceAccount and Secret.
  name: mcdns-reader

dnsEndpoints:
  # -- API groups in which DNSEndpoints are written. external-dns 0.21 and later reads externaldns.k8s.io and provides
  # its CRD. With `[]`, none is created, but existing ones are still updated. A `--label-filter` or
  # `--annotation-filter` of external-dns that requires a key hides them.
  groups: [multiclusterdns.kubefed.io]

# Container ports. The Service uses the standard ports. For ports below 1024, the chart sets the sysctl
# net.ipv4.ip_unprivileged_port_start, which the "restricted" profile allows.
ports:
  # -- DNS over UDP and TCP. To change it, follow docs/guides/upgrade.md.
  dns: 5300
  # -- DNS over TLS.
  tls: 8530
  # -- DNS over QUIC.
  quic: 8531
  # -- DNS over HTTPS.
  https: 8443
  # -- Health, readiness, metrics, the web console and the API.
  admin: 8080
  # -- Probe results for peers. Opened only with probes.tlsSecret.
  peers: 8444

# Access to the web console and the API. See docs/guides/console.md and docs/reference/api.md.
admin:
  # -- Requests that must come from loopback or carry a token: `actions`, or `all` to include reads. Empty means
  # `all`, but `actions` with rbac.viewers or `trustLoopback: false`.
  authenticate: ""
  # -- Accept requests from loopback (`kubectl exec`, `kubectl port-forward`) without a token. Set it to false if a
  # proxy forwards other clients' requests to a loopback address.
  trustLoopback: true
  # -- Secret of type kubernetes.io/tls. Adds TLS to the admin port; other machines can then use plain HTTP only for
  # /healthz, /readyz and /metrics.
  tlsSecret: ""
  # -- Let the pods patch KubeFedClusters and write Drains, so that a cordon or drain from the console or API reaches all
  # replicas. If false, only actions at a single replica work. Host-only servers never get these permissions.
  hostActions: true

# -- Listen addresses of the pods. The default suits pods with IPv4, IPv6 or both.
listenAddresses: ["0.0.0.0", "::"]

# -- Load balancer addresses, served as ns1.ZONE unless the Domain or the settings specify a name server.
advertise: []

encrypted:
  # -- Secret of type kubernetes.io/tls. Enables DNS over TLS, QUIC and HTTPS. To add it later, follow
  # docs/guides/upgrade.md.
  secretName: ""
  # -- DNS over TLS (RFC 7858) on 853/tcp.
  dot: true
  # -- DNS over QUIC (RFC 9250) on 853/udp.
  doq: true
  # -- DNS over HTTPS (RFC 8484) on 443/tcp.
  doh: true

# Where clients are, for TrafficPolicies with `proximity`. See docs/reference/dns-server.md.
clients:
  # -- Client networks, each `{cidr, cluster}` or `{cidr, region}`.
  networks: []
  # -- Coordinates of regions outside AWS, Google Cloud and Azure, such as
  # `berlin: {latitude: 52.5, longitude: 13.4}`.
  regions: {}
  geoip:
    # -- Source of a volume with a MaxMind database, such as `persistentVolumeClaim: {claimName: geoip}`. The volume
    # is named `geoip`, so that one of the extraContainers can update it.
    volume: {}
    # -- Path of the database within that volume.
    file: GeoLite2-City.mmdb

# Health checks, and the exchange of their results with peers. See docs/reference/health-checks.md and
# examples/traffic.yaml.
probes:
  # -- The only networks that are probed. Empty allows all.
  allowedNetworks: []
  # -- The only ports or ranges that are probed, such as `[80, 8000-8999]`. Empty allows all.
  allowedPorts: []
  # -- Name under which the replicas of this release vote. Required with peers or tlsSecret.
  vantagePoint: ""
  # -- Servers whose results are read, as `https://HOST:PORT`.
  peers: []
  # -- Secret whose `token` key has the token that all peers share. Required with peers or tlsSecret.
  tokenSecret: ""
  # -- Secret of type kubernetes.io/tls. Opens the port for peers and creates their Service.
  tlsSecret: ""
  # -- Secret whose `ca.crt` key verifies the peers. Empty uses the system's roots.
  caSecret: ""
  # The Service at which peers read this release.
  service:
    # -- LoadBalancer, NodePort or ClusterIP.
    type: LoadBalancer
    # -- Service port.
    port: 8443
    # -- Service annotations.
    annotations: {}
    # -- Load balancer implementation. Immutable.
    loadBalancerClass: ""
    # -- The networks of the peers, if the load balancer supports filtering.
    loadBalancerSourceRanges: []

# -- Additional mcdns settings (see docs/reference/settings.md). They override the settings that the chart generates. The roles
# follow the sources that are enabled here, and `update` and `dnssec` of the zones (see examples/public-zone.yaml).
settings: {}
# settings:
#   sources:
#     discovery: {from: [labels, annotations, gatewayRoutes, serviceExports]}
#     kubernetes: {health: {grace: 60s}}
#   serve:
#     keys: [{name: transfer-key, secretFile: /etc/mcdns/keys/transfer-key}]
#     transfer: {keys: [transfer-key], notify: [192.0.2.53]}

# -- Pass the settings in a pod annotation, so that an upgrade cannot change those of older pods. If false, or if the
# settings exceed 64 KiB, each pod copies the ConfigMap when it starts. Settings with a secret always come from a Secret,
# and the ConfigMap then hides that secret.
settingsInAnnotation: true

service:
  # -- Type of the DNS Service (UDP and TCP): LoadBalancer, NodePort or ClusterIP.
  type: LoadBalancer
  # -- Local preserves the client address for access rules, rate limits and the query log. Views require it.
  externalTrafficPolicy: Local
  # -- Service annotations. See eks.yaml, gke.yaml, aks.yaml and internal.yaml in examples/.
  annotations: {}
  # -- Load balancer implementation. Immutable; docs/guides/upgrade.md has a workaround.
  loadBalancerClass: ""
  # -- Client networks to allow, if the load balancer supports filtering.
  loadBalancerSourceRanges: []
  # -- Move the TCP ports to a second Service, NAME-tcp, for load balancers that cannot mix protocols. The annotations
  # must give both the same address. `clusterIP` then answers only UDP. To change it, follow
  # docs/guides/upgrade.md.
  separateTcp: false
  # -- Fixed cluster IP, for use in CoreDNS and NodeLocal DNS stub domains.
  clusterIP: ""
  # -- SingleStack, PreferDualStack or RequireDualStack. Empty uses the cluster default.
  ipFamilyPolicy: ""
  # -- Node ports; null lets Kubernetes choose. To change them, follow docs/guides/upgrade.md.
  nodePorts: {dnsUdp: null, dnsTcp: null}

state:
  # -- emptyDir: state survives a container restart, but not pod replacement. persistent: a StatefulSet with one volume
  # per pod, so a new pod can answer for unreachable members. To change it, follow docs/guides/upgrade.md.
  kind: emptyDir
  # -- Volume size. Size and class of persistent state are immutable; docs/guides/upgrade.md has a workaround.
  size: 1Gi
  # -- StorageClass of persistent state. Empty uses the cluster default.
  storageClass: ""

# -- Container resources. See docs/guides/production.md for a sizing table.
resources:
  requests: {cpu: 100m, memory: 192Mi}
  limits: {memory: 512Mi}

serviceAccount:
  # -- Name of the ServiceAccount that the chart creates for the pods. Defaults to the name of the workload.
  name: ""
  # -- ServiceAccount annotations, such as an IAM role.
  annotations: {}

rbac:
  # -- Create roles and bindings. If you manage them yourself, `helm template` shows the required rules.
  create: true
  # -- RBAC subjects that get the viewer role, for `mcdns status`, `explain` and a read-only console. With
  # viewers, reads need no token, so only the NetworkPolicy protects them.
  viewers: []

podDisruptionBudget:
  # -- Create a PodDisruptionBudget.
  enabled: true
  # -- Number of pods that may be evicted at the same time.
  maxUnavailable: 1

networkPolicy:
  # -- Create a NetworkPolicy that allows DNS and the peer port from anywhere, and the admin port from `adminFrom`.
  enabled: true
  # -- Peers (NetworkPolicyPeer) that may reach the admin port. An empty list allows only kubelet probes.
  adminFrom:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  # -- Egress rules (NetworkPolicyEgressRule). Empty allows all egress, because member API servers can be anywhere.
  # Rules must also allow the targets of health checks, the default check and `probes.peers`; a blocked probe counts as a failure. The
  # self-check and DNSSEC key rollovers need port 53 over UDP and TCP.
  egress: []

serviceMonitor:
  # -- Create a ServiceMonitor for the Prometheus Operator.
  enabled: false
  # -- Scrape interval.
  interval: 30s
  # -- Labels that the operator selects.
  labels: {}

prometheusRule:
  # -- Install deploy/grafana/alerts.yaml as a PrometheusRule.
  enabled: false
  # -- URL of your copy of docs/guides/alerts.md, for the links in alerts.
  runbookUrl: ""
  # -- Labels that the operator selects.
  labels: {}

dashboard:
  # -- Install deploy/grafana/mcdns.json as a ConfigMap for the Grafana sidecar.
  enabled: false
  # -- Labels that the sidecar selects.
  labels: {grafana_dashboard: "1"}

# -- Seconds that a terminating pod stays ready while load balancers deregister it (Kubernetes 1.30 and later). It then
# fails readiness and answers for as long again; docs/guides/upgrade.md has the limits. 0 stops it at once.
drainSeconds: 10
# -- Seconds before a terminating pod is killed. Allow at least drainSeconds + 15.
terminationGracePeriodSeconds: 40

# -- PriorityClass. Use system-cluster-critical if other workloads depend on this DNS server. On GKE, see
# docs/guides/install.md.
priorityClassName: ""
# -- Node selector of the pods.
nodeSelector: {kubernetes.io/os: linux}
# -- Tolerations of the pods.
tolerations: []
# -- Affinity of the pods.
affinity: {}
# -- Replaces the default constraints, which spread pods across availability zones and nodes where possible.
topologySpreadConstraints: []
# -- Additional pod annotations.
podAnnotations: {}
# -- Additional pod labels.
podLabels: {}
# -- User and group ID of the container. null leaves them to the cluster, as OpenShift requires.
user: 65532
# -- Additional containers, such as external-dns using the mcdns webhook.
extraContainers: []
# -- Additional volumes, such as a Secret with TSIG keys.
extraVolumes: []
# -- Additional volume mounts.
extraVolumeMounts: []
# -- Additional environment variables, such as proxy settings.
extraEnv: []
# -- Additional arguments for `mcdns run`.
extraArgs: []
log:
  # -- Log format: json or text.
  format: json
  # -- Log level: error, warn, info, debug or trace.
  level: info
