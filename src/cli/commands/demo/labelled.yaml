# The label is all that this Service needs to get its names.
apiVersion: v1
kind: Service
metadata:
  name: api
  namespace: shop
  labels: {mcdns.io/publish: "true"}
spec:
  type: LoadBalancer
status:
  loadBalancer:
    ingress:
      - ip: "$ADDRESS"
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: api-1
  namespace: shop
  labels: {kubernetes.io/service-name: api}
addressType: IPv4
endpoints:
  - addresses: [10.0.0.80]
    conditions: {ready: true}
