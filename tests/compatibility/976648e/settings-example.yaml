version: 1
stateDir: /var/lib/mcdns
sources:
  directory: /srv/federation
  hosts: /srv/federation.hosts           # in place of the resolver
  kubernetes:
    systemNamespace: kube-federation-system
    kubeconfig: /etc/mcdns/kubeconfig      # how the host cluster is reached; not used where there is a directory
    context: host
    hostOnly: false
    health: {mode: auto, period: 10s, timeout: 3s, failureThreshold: 3, successThreshold: 1, grace: 60s}
    lease: {name: mcdns, identity: replica-1, duration: 15s}
  skydns:                                # keys in etcd, answered as CoreDNS answers them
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
serve:
  advertise: [192.0.2.1, 2001:db8::1]    # addresses of ns1 where nothing else names them
  listen:
    - 127.0.0.1:5300
    - {address: "192.0.2.1:53", transports: [udp, tcp], idleTimeout: 10s}
    # - {address: "192.0.2.1:853", transports: [dot, doq], certificate: chain.pem, key: key.pem}
    # - {address: "192.0.2.1:443", transports: [doh], certificate: chain.pem, key: key.pem, path: /dns-query}
  nsid: ns1.example.com
  version: mcdns
  identity: ns1.example.com
  cookies:
    enabled: true
    secret: "e5e973e5a6b2a43f48e7dc849e37bfcf"
    otherSecret: "445536bcd2513298075a5d379663c962"
    # secretFile: /etc/mcdns/cookies, in place of both
  rateLimit: {responsesPerSecond: 200, slip: 2, ipv4Prefix: 24, ipv6Prefix: 56}
  queryLog: {file: log, format: text, sample: 1000}
  dnstap: {socket: /run/dnstap.sock, sample: 1, queries: false}  # or file: in place of socket
  user: mcdns:mcdns
  handover: /run/mcdns.sock
  workers: 2
  keys:
    - {name: transfer-key, algorithm: hmac-sha256, macSize: 32, secret: "8VxHxQF0gwMPcVXK2cJYtO0k3kzYFmTlVAxlSXGBjCo="}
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
memberSelector:
  matchLabels: {kubefed.io/managed: "true"}
emptyLevels: climb
statusEntries: all
dnsEndpoints: {groups: [multiclusterdns.kubefed.io], read: [externaldns.k8s.io]}
webhook: {listen: 127.0.0.1:8889, zones: [example.net], emptying: hold}
admin: {listen: 127.0.0.1:8080}
history: {changes: 10000, memory: 8MiB, disk: 16MiB}
log: {format: text, level: info}
tracing: {endpoint: "http://127.0.0.1:4317", sample: 1}
