apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: web, namespace: shop}
spec: {targetRefs: [{kind: ServiceDNSRecord, name: web}], proximity: {}}
---
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: store, namespace: shop}
spec: {targetRefs: [{kind: IngressDNSRecord, name: store}], weights: {from: ReadyEndpoints}}
---
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: labelled, namespace: shop}
spec: {targetRefs: [{kind: Service, name: labelled}], failover: {tiers: [{clusters: [c2]}]}}
---
apiVersion: mcdns.io/v1alpha1
kind: Drain
metadata: {name: slow, namespace: kube-federation-system}
spec: {cluster: c1, records: [slow]}
