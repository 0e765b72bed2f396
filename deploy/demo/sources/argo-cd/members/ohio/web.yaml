apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop, labels: {mcdns.io/publish: "true"}}
spec: {type: LoadBalancer}
status:
  loadBalancer: {ingress: [{ip: 192.0.2.10}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-1, namespace: shop, labels: {kubernetes.io/service-name: web, mcdns.io/publish: "true"}}
addressType: IPv4
endpoints: [{addresses: [203.0.113.1], conditions: {ready: true}}]
