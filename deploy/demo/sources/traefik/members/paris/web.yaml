apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata:
  name: web
  namespace: shop
  annotations: {external-dns.kubernetes.io/target: 198.51.100.10}
spec:
  routes:
    - match: Host(`www.example.com`)
      kind: Rule
      services: [{name: web, port: 80}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: web-1
  namespace: shop
  labels: {kubernetes.io/service-name: web}
addressType: IPv4
endpoints:
  - {addresses: [198.51.100.101]}
