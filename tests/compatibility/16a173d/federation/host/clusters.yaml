apiVersion: core.kubefed.io/v1beta1
kind: KubeFedCluster
metadata: {name: c1, namespace: kube-federation-system}
status: {conditions: [{type: Ready, status: "True"}], region: us, zones: [us1]}
---
apiVersion: v1
kind: Secret
metadata:
  name: cluster-c2
  namespace: argocd
  labels: {argocd.argoproj.io/secret-type: cluster, topology.kubernetes.io/region: eu, topology.kubernetes.io/zone: eu1}
stringData: {name: c2, server: "https://c2.test"}
---
apiVersion: cluster.karmada.io/v1alpha1
kind: Cluster
metadata: {name: c3}
spec: {syncMode: Push, region: us, zones: [us1]}
status: {conditions: [{type: Ready, status: "True"}]}
---
apiVersion: flomesh.io/v1alpha1
kind: Cluster
metadata: {name: c4}
spec: {region: eu, zone: eu1, group: default, gatewayHost: 198.51.100.4, gatewayPort: 80}
status: {conditions: [{type: Managed, status: "True"}]}
---
apiVersion: flomesh.io/v1alpha1
kind: Cluster
metadata: {name: c1}
spec: {region: us, zone: us1, group: default, gatewayHost: 192.0.2.4, gatewayPort: 80}
status: {conditions: [{type: Managed, status: "True"}]}
---
# Its members were never read, so only the status of records has its addresses.
apiVersion: core.kubefed.io/v1beta1
kind: KubeFedCluster
metadata: {name: c5, namespace: kube-federation-system}
status: {conditions: [{type: Ready, status: "True"}], region: eu, zones: [eu1]}
---
apiVersion: cluster.karmada.io/v1alpha1
kind: Cluster
metadata: {name: c6}
spec: {syncMode: Pull, region: us, zones: [us1]}
status: {conditions: [{type: Ready, status: "True"}], remedyActions: [TrafficControl]}
