apiVersion: work.karmada.io/v1alpha2
kind: ResourceBinding
metadata: {name: web-service, namespace: shop}
spec:
  resource: {apiVersion: v1, kind: Service, namespace: shop, name: web}
  clusters: [{name: ohio}, {name: paris}]
status:
  aggregatedStatus:
    - {clusterName: ohio, applied: true, health: Healthy, status: {loadBalancer: {ingress: [{ip: 192.0.2.10}]}}}
    - {clusterName: paris, applied: true, health: Healthy, status: {loadBalancer: {ingress: [{ip: 198.51.100.10}]}}}
---
# Set `readyReplicas` to 0 to take a cluster out of the answers.
apiVersion: work.karmada.io/v1alpha2
kind: ResourceBinding
metadata: {name: web-deployment, namespace: shop}
spec:
  resource: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: web}
  clusters: [{name: ohio, replicas: 2}, {name: paris, replicas: 1}]
status:
  aggregatedStatus:
    - {clusterName: ohio, applied: true, health: Healthy, status: {replicas: 2, readyReplicas: 2}}
    - {clusterName: paris, applied: true, health: Healthy, status: {replicas: 1, readyReplicas: 1}}
