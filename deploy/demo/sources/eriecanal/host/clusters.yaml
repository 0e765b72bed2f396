apiVersion: flomesh.io/v1alpha1
kind: Cluster
metadata: {name: cluster-1}
spec: {region: us, zone: us1, group: default, gatewayHost: 192.0.2.1, gatewayPort: 80}
status:
  conditions:
    - {type: Managed, status: "True", reason: Managed, message: The cluster has joined., lastTransitionTime: "2026-01-01T00:00:00Z"}
---
apiVersion: flomesh.io/v1alpha1
kind: Cluster
metadata: {name: cluster-2}
spec: {region: us, zone: us1, group: default, gatewayHost: 192.0.2.2, gatewayPort: 80}
status:
  conditions:
    - {type: Managed, status: "True", reason: Managed, message: The cluster has joined., lastTransitionTime: "2026-01-01T00:00:00Z"}
---
apiVersion: flomesh.io/v1alpha1
kind: Cluster
metadata: {name: cluster-3}
spec: {region: eu, zone: eu1, group: default, gatewayHost: 192.0.2.3, gatewayPort: 80}
status:
  conditions:
    - {type: Managed, status: "True", reason: Managed, message: The cluster has joined., lastTransitionTime: "2026-01-01T00:00:00Z"}
