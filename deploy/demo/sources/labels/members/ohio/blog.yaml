apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: blog
  namespace: shop
  labels: {mcdns.io/publish: "true"}
spec:
  rules: [{host: blog.example.com}]
status:
  loadBalancer: {ingress: [{ip: 192.0.2.20}]}
