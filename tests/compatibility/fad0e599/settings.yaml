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
  discovery: {domain: galactic, from: [labels, annotations], ttl: 60}
  kubernetes:
    kubeconfig: kubeconfig
    lease: {identity: mcdns-0}
    # Unready clusters and those of silent sites stay in the answers, whatever the date of the test is.
    health: {grace: 876000h}
