# On a host with KubeFed. Its CRDs stay (Helm installs those alone that are missing), and so does its cluster health, which
# mcdns then observes. Switch KubeFed's own DNS controllers off, and extend its CRDs by the conditions and columns:
#   kubectl --namespace kube-federation-system edit kubefedconfig kubefed     # CrossClusterServiceDiscovery and
#                                                                             # FederatedIngress: Disabled
#   kubectl apply --server-side --force-conflicts --field-manager=mcdns-install --filename deploy/crds
systemNamespace: kube-federation-system
# external-dns goes on reading what it reads; newer ones read the second group.
dnsEndpoints:
  groups: [multiclusterdns.kubefed.io, externaldns.k8s.io]
# The Service that KubeFed's guides have does not exist; inside the cluster, stub domains forward to this one.
service:
  type: ClusterIP
  clusterIP: 10.96.0.53
