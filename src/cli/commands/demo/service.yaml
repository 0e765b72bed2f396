apiVersion: v1
kind: Service
metadata:
  name: hello
  namespace: shop
  labels: {kubefed.io/managed: "true"}
spec:
  type: LoadBalancer
  ports: [{port: $PORT}]
status:
  loadBalancer:
    ingress:
      - ip: "$ADDRESS"
