version: 1
stateDir: state
admin: {listen: 127.0.0.1:0}
serve:
  listen: [127.0.0.1:0]
  keys: [{name: acme, secret: "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="}]
  zones:
    - apex: example.net
      update: [{key: acme, names: ["*"], types: [A, TXT]}]
      dnssec: {enabled: true, algorithm: ed25519}
sources:
  directory: federation
  hosts: hosts
  discovery: {domain: galactic, from: [labels, annotations, gatewayRoutes, serviceExports, flomesh]}
  clusterSet: {cluster: c1}
  karmada: {}
  argocd: {}
  # The test replaces the port.
  nacos: [{servers: ["127.0.0.1:8848"], targetNamespace: shop}]
deletionGuard: {minObjects: 2}
clients: {networks: [{cidr: 127.0.0.2/32, cluster: c5}]}
dnsEndpoints: {read: [externaldns.k8s.io]}
# No address of the fixture may be probed.
probes: {allowedNetworks: [127.0.0.0/8]}
