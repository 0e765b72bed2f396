apiVersion: v2
name: mcdns
description: Authoritative DNS server and record publisher for services in multiple Kubernetes clusters
type: application
# The chart and the program are one; `cargo xtask generate` holds both against the workspace's version.
# `cargo xtask dist` adds the commit to the packaged chart, as the annotation org.opencontainers.image.revision.
version: 0.1.8
appVersion: 0.1.8
kubeVersion: ">=1.25.0-0"
keywords: [dns, federation, multi-cluster, kubefed, external-dns]
dependencies:
  - {name: crds, version: 0.0.0, condition: crds.enabled}
