# Add `remedyActions: [TrafficControl]` to the status of a cluster to take its traffic away.
apiVersion: cluster.karmada.io/v1alpha1
kind: Cluster
metadata: {name: ohio}
spec: {syncMode: Push, region: us, zones: [us1]}
status:
  conditions: [{type: Ready, status: "True"}]
---
apiVersion: cluster.karmada.io/v1alpha1
kind: Cluster
metadata: {name: paris}
spec: {syncMode: Pull, region: eu, zones: [eu1]}
status:
  conditions: [{type: Ready, status: "True"}]
