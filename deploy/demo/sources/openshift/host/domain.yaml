apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: Domain
metadata: {name: galactic, namespace: kube-federation-system}
domain: example.com
nameServer: 192.0.2.53
