apiVersion: route.openshift.io/v1
kind: Route
metadata: {name: web, namespace: shop}
spec:
  host: www.example.com
  to: {kind: Service, name: web}
status:
  ingress:
    - host: www.example.com
      routerName: default
      routerCanonicalHostname: router-default.apps.ohio.example.net
      conditions: [{type: Admitted, status: "True"}]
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
