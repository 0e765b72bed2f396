# Installs mcdns with Flux; see docs/guides/gitops.md. Replace the URL of the repository.
apiVersion: v1
kind: Namespace
metadata:
  name: kube-federation-system
  annotations:
    # The namespace has the members, the DNSSEC keys and the dynamic records.
    kustomize.toolkit.fluxcd.io/prune: disabled
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: mcdns
  namespace: kube-federation-system
spec:
  interval: 1m
  url: https://git.example.com/platform.git
  ref: {branch: main}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: mcdns
  namespace: kube-federation-system
spec:
  interval: 10m
  chart:
    spec:
      chart: mcdns/chart
      # Otherwise a commit counts only if it changes the chart's version.
      reconcileStrategy: Revision
      valuesFiles: [mcdns/chart/values.yaml, mcdns/values.yaml]
      sourceRef: {kind: GitRepository, name: mcdns}
  upgrade:
    # Otherwise the CRDs are never upgraded.
    crds: CreateReplace
  driftDetection: {mode: enabled}
---
# This one does not wait, because members and record objects are not Ready during an outage.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: mcdns-members
  namespace: kube-federation-system
spec:
  interval: 10m
  retryInterval: 30s
  sourceRef: {kind: GitRepository, name: mcdns}
  path: mcdns/objects/members
  prune: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: mcdns-traffic
  namespace: kube-federation-system
spec:
  interval: 10m
  retryInterval: 30s
  sourceRef: {kind: GitRepository, name: mcdns}
  path: mcdns/objects/traffic
  prune: true
  # A refused TrafficPolicy or Drain fails the Kustomization after the timeout.
  wait: true
  timeout: 30s
