apiVersion: v1
kind: Service
metadata:
  name: db
  namespace: shop
  annotations:
    external-dns.kubernetes.io/hostname: db.example.com
spec: {clusterIP: None}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: db-1
  namespace: shop
  labels: {kubernetes.io/service-name: db, service.kubernetes.io/headless: ""}
addressType: IPv4
endpoints:
  - {addresses: [192.0.2.110], hostname: db-0}
  - {addresses: [192.0.2.111], hostname: db-1}
