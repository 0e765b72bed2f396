# Values of the chart. Each is explained where it stands; values.schema.json refuses what is not here.

# -- Part of the names of all objects, in place of the chart's name.
nameOverride: ""
# -- The whole name of all objects, in place of release and chart.
fullnameOverride: ""

image:
  # -- Where the image lies. deploy/image/Containerfile builds it, for amd64 and arm64.
  repository: mcdns
  # -- Tag; empty is the chart's appVersion.
  tag: ""
  # -- Digest (sha256:…), which wins over the tag.
  digest: ""
  # -- IfNotPresent, Always or Never.
  pullPolicy: IfNotPresent
  # -- Names of Secrets for the registry, in the namespace of the release.
  pullSecrets: []

# -- Pods. Every one observes and answers; one of them writes.
replicas: 2

# -- Where Domains, KubeFedClusters and the Secrets of members are. Install into the same namespace unless there is a
# reason against it.
systemNamespace: kube-federation-system

hostOnly:
  # -- Only answer, from what another mcdns wrote into the records' status. Nothing is written, no Secret is read.
  enabled: false
  # -- Secret with the key `kubeconfig` that leads to the host, for a server in another cluster; empty is this cluster.
  kubeconfigSecret: ""

hostReader:
  # -- Also make a ServiceAccount, with a Secret for its token, that may read what a host-only server in another cluster
  # needs.
  create: false
  # -- Its name.
  name: mcdns-reader

dnsEndpoints:
  # -- API groups that DNSEndpoints are written in. external-dns 0.21 and later read externaldns.k8s.io, whose CRD comes
  # with external-dns.
  groups: [multiclusterdns.kubefed.io]

# Ports of the pods; the Service has the usual ones. Below 1024 they are opened with the sysctl
# net.ipv4.ip_unprivileged_port_start, which the profile "restricted" allows, and not with a capability.
ports:
  # -- DNS over UDP and TCP. To change it later, upgrade with `--force`: Helm 3 merges ports by number, and loses one of two
  # with the same one.
  dns: 5300
  # -- DNS over TLS.
  tls: 8530
  # -- DNS over QUIC.
  quic: 8531
  # -- DNS over HTTPS.
  https: 8443
  # -- Health, readiness and metrics.
  admin: 8080

# -- Addresses that the pods listen on. Add "::" where pods have IPv6 too; where they have nothing else, it is ["::"].
listenAddresses: ["0.0.0.0"]

# -- Addresses of ns1.<apex> where a Domain has no nameServer and settings name none: those of the load balancer.
advertise: []

encrypted:
  # -- Secret of type kubernetes.io/tls (tls.crt, tls.key) in the namespace of the release; with it, the server also
  # answers over TLS, QUIC and HTTPS. To add it later, upgrade with `--force`: Helm 3 merges ports of a Service by number.
  secretName: ""
  # -- DNS over TLS (RFC 7858) on 853/tcp.
  dot: true
  # -- DNS over QUIC (RFC 9250) on 853/udp.
  doq: true
  # -- DNS over HTTPS (RFC 8484) on 443/tcp.
  doh: true

# -- Everything else of the settings file, as the manual's page "Settings" has it; it wins over what the chart renders.
settings: {}
# settings:
#   sources: {kubernetes: {health: {grace: 60s}}}
#   serve:
#     keys: [{name: transfer-key, secretFile: /etc/mcdns/keys/transfer-key}]
#     transfer: {keys: [transfer-key], notify: [192.0.2.53]}

service:
  # -- One Service for UDP and TCP: LoadBalancer, NodePort or ClusterIP.
  type: LoadBalancer
  # -- Local keeps the client's address, which access rules, rate limits and the query log go by.
  externalTrafficPolicy: Local
  # -- For instance those of a network load balancer on EKS; see the manual.
  annotations: {}
  # -- Implementation of the load balancer, where there are several. Kubernetes lets nobody change it later; the manual's
  # page "Installing" has the way round.
  loadBalancerClass: ""
  # -- Networks that may ask, where the load balancer can tell.
  loadBalancerSourceRanges: []
  # -- A fixed address inside the cluster, which stub domains of CoreDNS and NodeLocal DNS forward to.
  clusterIP: ""
  # -- SingleStack, PreferDualStack or RequireDualStack; empty is the cluster's default.
  ipFamilyPolicy: ""
  # -- Ports on the nodes; empty leaves the choice to Kubernetes. To change them later, upgrade with `--force`.
  nodePorts: {dnsUdp: null, dnsTcp: null}

state:
  # -- emptyDir: what was observed survives a restart of the container, not a new pod. persistent: a StatefulSet with a
  # volume for each pod, so that a pod that starts while members are out of reach answers for them. Before changing it
  # later, read "Upgrade and rollback" on the manual's page "Installing".
  kind: emptyDir
  # -- Size of it. Kubernetes lets nobody change size and class of persistent state later; the same page has the way round.
  size: 1Gi
  # -- Storage class of persistent state; empty is the cluster's default.
  storageClass: ""

# -- Resources of the container. 10,000 records with 20 members stay below 300 MB.
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 512Mi}

serviceAccount:
  # -- Its annotations, for instance a cloud's role.
  annotations: {}

rbac:
  # -- Make the roles. Without, somebody else has to: `helm template` shows what is needed.
  create: true

podDisruptionBudget:
  # -- Keep evictions from taking more than one pod at a time.
  enabled: true
  # -- Pods that may be gone at a time.
  maxUnavailable: 1

networkPolicy:
  # -- Let in DNS from everywhere, and the admin port from where `adminFrom` says.
  enabled: true
  # -- Peers (NetworkPolicyPeer) that may ask the admin port; an empty list is nobody but the kubelet's probes. They can
  # look alone: it takes changes from loopback, where `kubectl exec` and `kubectl port-forward` come from.
  adminFrom:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  # -- Rules (NetworkPolicyEgressRule) for what pods may reach; empty leaves it open, for members' API servers may be
  # anywhere.
  egress: []

serviceMonitor:
  # -- Have the Prometheus operator collect metrics.
  enabled: false
  # -- How often.
  interval: 30s
  # -- Labels that the operator selects by.
  labels: {}

prometheusRule:
  # -- Install deploy/grafana/alerts.yaml as a PrometheusRule.
  enabled: false
  # -- Labels that the operator selects by.
  labels: {}

dashboard:
  # -- Install deploy/grafana/mcdns.json as a ConfigMap for Grafana's side car.
  enabled: false
  # -- Labels that the side car selects by.
  labels: {grafana_dashboard: "1"}

# -- Seconds that a pod goes on answering after it was told to end, until load balancers have left it out. Kubernetes
# before 1.30 cannot do that without a shell in the image, and ends it at once.
drainSeconds: 10
# -- Seconds until it is killed, draining included.
terminationGracePeriodSeconds: 40

# -- Class of priority; system-cluster-critical is right where all else depends on this DNS.
priorityClassName: ""
# -- Labels of nodes to run on.
nodeSelector: {kubernetes.io/os: linux}
# -- Taints to tolerate.
tolerations: []
# -- Affinity; empty spreads pods over availability zones and nodes where that is possible.
affinity: {}
# -- Constraints in place of the chart's own.
topologySpreadConstraints: []
# -- More annotations of pods.
podAnnotations: {}
# -- More labels of pods.
podLabels: {}
# -- User and group of the container.
user: 65532
# -- More containers of the pod, for instance external-dns that publishes through mcdns.
extraContainers: []
# -- More volumes of the pod, for instance a Secret with TSIG keys.
extraVolumes: []
# -- Where they are mounted.
extraVolumeMounts: []
# -- More environment variables, for instance proxies.
extraEnv: []
# -- More arguments of `mcdns run`.
extraArgs: []
log:
  # -- json or text.
  format: json
  # -- error, warn, info, debug or trace.
  level: info
