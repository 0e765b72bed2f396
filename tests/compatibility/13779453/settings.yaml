version: 1
stateDir: state
site: {name: ohio}
admin: {listen: "127.0.0.1:0"}
serve:
  listen: ["127.0.0.1:0"]
  advertise: [203.0.113.1]
  keys: [{name: acme, secret: "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="}]
  zones:
    - apex: example.com
      update: [{key: acme, names: ["*"], types: [A, TXT]}]
      dnssec: {enabled: true, algorithm: ed25519}
deletionGuard: {minObjects: 2, percent: 20}
sources:
  hosts: hosts
  discovery: {domain: galactic, from: [labels, annotations]}
  kubernetes:
    kubeconfig: kubeconfig
    lease: {identity: mcdns-0}
    # The clusters of silent sites and replaced load balancers stay in the answers, whatever the date of the test is.
    health: {grace: 876000h}
