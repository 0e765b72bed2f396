# Shows the form of every section of the settings. It is not a configuration to start from.
version: 1
stateDir: /var/lib/mcdns
sources:
  directory: /srv/federation
  hosts: /srv/federation.hosts
  kubernetes:
    enabled: true
    systemNamespace: kube-federation-system
    kubeconfig: /etc/mcdns/kubeconfig
    context: host
    hostOnly: false
    health: {mode: auto, period: 10s, timeout: 3s, failureThreshold: 3, successThreshold: 1, grace: 60s}
    lease: {name: mcdns, identity: replica-1, duration: 15s}
    writesPerSecond: 50
  skydns:
    endpoints: [https://127.0.0.1:2379]
    zones: [example.org]
    prefix: /skydns
    minLeaseTtl: 30s
    maxLeaseTtl: 1d
    username: mcdns
    passwordFile: /etc/mcdns/etcd-password
    ca: /etc/mcdns/etcd-ca.pem
    certificate: /etc/mcdns/etcd.pem
    key: /etc/mcdns/etcd.key
  discovery:
    domain: galactic
    from: [labels, annotations, gatewayRoutes, serviceExports, flomesh]
    selector: {matchLabels: {dns: public}}
    annotationPrefix: dns.example.com/
    ttl: 30s
  clusterSet: {zone: clusterset.local, cluster: ohio-1}
  karmada: {kubeconfig: /etc/mcdns/karmada, members: auto}
  argocd: {namespace: argocd}
  eks: {servers: ["*.eks.amazonaws.com"], roles: ["arn:aws:iam::*:role/mcdns-read"]}
serve:
  advertise: [192.0.2.1, 2001:db8::1]
  listen:
    - 127.0.0.1:5300
    - {address: "192.0.2.1:53", transports: [udp, tcp], idleTimeout: 10s}
  nsid: ns1.example.com
  version: mcdns
  identity: ns1.example.com
  cookies:
    enabled: true
    secret: "e5e973e5a6b2a43f48e7dc849e37bfcf"
    otherSecret: "445536bcd2513298075a5d379663c962"
    # secretFile: /etc/mcdns/cookies (replaces both)
  rateLimit: {responsesPerSecond: 200, slip: 2, ipv4Prefix: 24, ipv6Prefix: 56}
  queryLog: {file: log, format: text, sample: 1000}
  dnstap: {socket: /run/dnstap.sock, sample: 1, queries: false}
  user: mcdns:mcdns
  handover: /run/mcdns.sock
  lameDuck: 10s
  workers: 2
  rotateAddresses: true
  views:
    - {name: internal, clients: [private], addresses: [private]}
    - {name: public, addresses: [public]}
  keys:
    - {name: transfer-key, algorithm: hmac-sha256, macSize: 32, secret: "8VxHxQF0gwMPcVXK2cJYtO0k3kzYFmTlVAxlSXGBjCo="}
    - {name: acme, secret: "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="}
  transfer:
    keys: [transfer-key]
    allow: ["::1", 127.0.0.0/8]
    notify: []
    notifySource: [192.0.2.1, "2001:db8::1"]
    concurrent: 64
    history: {changes: 1000, zoneSize: 4MiB, memory: 64MiB}
  zones:
    - apex: example.com
      file: zones/examples/example.com.zone
      nameServers:
        - {name: ns1.example.com, addresses: [192.0.2.1, 2001:db8::1]}
      soa: {contact: hostmaster.example.com, refresh: 3600, retry: 600, expire: 7d, negativeTtl: 30}
      transfer:
        allow: [192.0.2.0/24]
        keys: [transfer-key]
        notify: [{address: 192.0.2.53, key: transfer-key, source: 192.0.2.2}, 192.0.2.54]
      update: [{key: acme, names: ["_acme-challenge.*"], types: [TXT]}]
      # A zone with secondaries cannot enable this.
      dnssec: {enabled: false, algorithm: ecdsa-p256, maxTtl: 1d, parentServers: [198.51.100.53]}
memberSelector:
  matchLabels: {kubefed.io/managed: "true"}
emptyLevels: climb
statusEntries: all
allowLoopbackTargets: false
clients:
  networks:
    - {cidr: 10.1.0.0/16, cluster: ohio-1}
    - {cidr: 198.51.100.0/24, region: ap-northeast-1, availabilityZone: ap-northeast-1a}
  geoipDatabase: /var/lib/GeoIP/GeoLite2-City.mmdb
  regions: {berlin: {latitude: 52.5, longitude: 13.4}}
probes:
  defaultCheck: true
  allowedNetworks: [192.0.2.0/24, "2001:db8::/32"]
  allowedPorts: [80, 443, 8000-8999]
  vantagePoint: ohio
  peers: ["https://mcdns.tokyo.example:8443"]
  listen: "[::]:8443"
  tokenFile: /etc/mcdns/peer-token
  certificate: /etc/mcdns/peer.pem
  key: /etc/mcdns/peer.key
  ca: /etc/mcdns/peer-ca.pem
selfCheck: {interval: 3m, resolver: 127.0.0.1, service: kube-federation-system/mcdns}
deletionGuard: {minObjects: 10, percent: 80, publishedPercent: 30, settle: 1s, window: 10s}
dnsEndpoints: {groups: [multiclusterdns.kubefed.io], read: [externaldns.k8s.io], view: public}
webhook: {listen: 127.0.0.1:8889, zones: [example.net], emptying: hold}
admin:
  listen: 127.0.0.1:8080
  authenticate: actions
  trustLoopback: true
  tokenFile: /etc/mcdns/admin-tokens
  certificate: /etc/mcdns/admin.pem
  key: /etc/mcdns/admin.key
  clientTokenFile: /etc/mcdns/client-token
  clientCa: /etc/mcdns/admin-ca.pem
history: {changes: 10000, memory: 8MiB, disk: 16MiB}
findings:
  accept: [{code: scaled-to-zero, subject: Service preview/*}]
log: {format: text, level: info}
tracing: {endpoint: "http://127.0.0.1:4317", sample: 1}
site: {name: ohio, role: server, join: false, copies: newest}
