# For a host with KubeFed; see docs/guides/migrate.md. KubeFed's CRDs stay, and mcdns observes its cluster health.
# Disable the feature gates CrossClusterServiceDiscovery and FederatedIngress, then extend the CRDs:
#   kubectl --namespace kube-federation-system edit kubefedconfig kubefed
#   kubectl apply --server-side --force-conflicts --field-manager=mcdns-install --filename deploy/crds
crds: {enabled: false}
systemNamespace: kube-federation-system
# external-dns goes on reading what it reads; newer ones read the second group.
dnsEndpoints:
  groups: [multiclusterdns.kubefed.io, externaldns.k8s.io]
# The Service that KubeFed's guides have does not exist; inside the cluster, stub domains forward to this one.
service:
  type: ClusterIP
  clusterIP: 10.96.0.53
