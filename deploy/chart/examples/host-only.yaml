# A server in another cluster that sees only the host, and answers from its site report and the status of its records.
# See docs/guides/host-only-failover.md. In the host, once:
#   helm upgrade … --set hostReader.create=true
# and a kubeconfig for that ServiceAccount in a Secret here:
#   kubectl --namespace kube-federation-system create secret generic mcdns-host --from-file=kubeconfig
hostOnly:
  enabled: true
  kubeconfigSecret: mcdns-host
