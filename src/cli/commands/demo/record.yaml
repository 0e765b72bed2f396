# hello has real backends on loopback. Ohio gets all traffic while it passes its health check; Tokyo is the standby.
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: ServiceDNSRecord
metadata: {name: hello, namespace: shop}
spec:
  domainRef: galactic
  recordTTL: 5
  dnsPrefix: hello
  allowServiceWithoutEndpoints: true
---
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: hello, namespace: shop}
spec:
  targetRefs: [{kind: ServiceDNSRecord, name: hello}]
  healthCheck:
    protocol: HTTP
    port: $PORT
    path: /healthz
    interval: 1s
    failureThreshold: 2
  failover:
    tiers:
      - clusters: [ohio-1]
      - clusters: [tokyo-1]
  # The clients in this network get Tokyo while it is healthy.
  clientRules:
    - name: japan
      match: {networks: [203.0.113.0/24]}
      to: {clusters: [tokyo-1]}
