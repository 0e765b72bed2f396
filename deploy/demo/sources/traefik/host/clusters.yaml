apiVersion: core.kubefed.io/v1beta1
kind: KubeFedCluster
metadata: {name: ohio, namespace: kube-federation-system}
status:
  conditions: [{type: Ready, status: "True"}]
  region: us-east-2
  zones: [us-east-2a]
---
apiVersion: core.kubefed.io/v1beta1
kind: KubeFedCluster
metadata: {name: paris, namespace: kube-federation-system}
status:
  conditions: [{type: Ready, status: "True"}]
  region: eu-west-3
  zones: [eu-west-3a]
