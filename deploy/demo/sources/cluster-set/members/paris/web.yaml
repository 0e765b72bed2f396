# Each cluster has its own ClusterSetIP for the service.
apiVersion: multicluster.x-k8s.io/v1beta1
kind: ServiceImport
metadata: {name: web, namespace: shop}
spec:
  type: ClusterSetIP
  ips: [198.51.100.7]
  ports: [{name: http, protocol: TCP, port: 80}]
