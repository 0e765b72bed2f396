# A directory contacts no member, so these Secrets need no `config`.
apiVersion: v1
kind: Secret
metadata:
  name: cluster-ohio
  namespace: argocd
  labels:
    argocd.argoproj.io/secret-type: cluster
    topology.kubernetes.io/region: us
    topology.kubernetes.io/zone: us1
stringData:
  name: Ohio
  server: https://ohio.example.com:6443
---
apiVersion: v1
kind: Secret
metadata:
  name: cluster-paris
  namespace: argocd
  labels:
    argocd.argoproj.io/secret-type: cluster
    topology.kubernetes.io/region: eu
    topology.kubernetes.io/zone: eu1
stringData:
  name: arn:aws:eks:eu-west-3:111122223333:cluster/paris
  server: https://paris.example.com:6443
