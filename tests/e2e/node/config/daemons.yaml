# The arguments of each program on the node.
etcd: --data-dir /var/lib/etcd
containerd: --config /mnt/containerd.toml
kube-apiserver: >-
  --etcd-servers http://127.0.0.1:2379 --advertise-address ${ADDRESS} --service-cluster-ip-range 10.96.0.0/16
  --tls-cert-file /mnt/tls.crt --tls-private-key-file /mnt/tls.key
  --token-auth-file /mnt/tokens.csv --authorization-mode RBAC
  --service-account-issuer https://kubernetes.default.svc
  --service-account-key-file /mnt/tls.crt --service-account-signing-key-file /mnt/tls.key
  --kubelet-preferred-address-types InternalIP
  --feature-gates MutatingAdmissionPolicy=true --runtime-config admissionregistration.k8s.io/v1beta1=true
kube-controller-manager: >-
  --kubeconfig /mnt/kubeconfig --leader-elect=false --secure-port 0
  --root-ca-file /mnt/ca.crt --service-account-private-key-file /mnt/tls.key
  --flex-volume-plugin-dir /var/lib/volume-plugins
kube-scheduler: --kubeconfig /mnt/kubeconfig --leader-elect=false --secure-port 0
kubelet: >-
  --kubeconfig /mnt/kubeconfig --config /mnt/kubelet.yaml --node-ip ${ADDRESS}
  --node-labels topology.kubernetes.io/region=${REGION},topology.kubernetes.io/zone=${REGION}a
# With 0, kube-proxy does not try to change a setting of the kernel.
kube-proxy: >-
  --kubeconfig /mnt/kubeconfig --proxy-mode nftables --cluster-cidr ${PODS}
  --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
