apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: shop
  annotations:
    external-dns.kubernetes.io/hostname: www.example.com
    external-dns.kubernetes.io/ttl: 1m
spec: {type: LoadBalancer}
status:
  loadBalancer: {ingress: [{ip: 192.0.2.10}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: web-1
  namespace: shop
  labels: {kubernetes.io/service-name: web}
addressType: IPv4
endpoints:
  - {addresses: [192.0.2.101]}
