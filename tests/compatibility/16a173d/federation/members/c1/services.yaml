apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop, labels: {kubefed.io/managed: 'true'}}
spec: {type: LoadBalancer}
status: {loadBalancer: {ingress: [{ip: 192.0.2.10}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-1, namespace: shop, labels: {kubernetes.io/service-name: web, kubefed.io/managed: 'true'}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: web-0}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: store, namespace: shop, labels: {kubefed.io/managed: 'true'}}
spec: {rules: [{host: store.example.com, http: {paths: [{backend: {service: {name: web}}}]}}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.11}]}}
---
apiVersion: v1
kind: Service
metadata: {name: labelled, namespace: shop, labels: {mcdns.io/publish: 'true'}}
spec: {type: LoadBalancer}
status: {loadBalancer: {ingress: [{ip: 192.0.2.12}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: labelled-1, namespace: shop, labels: {kubernetes.io/service-name: labelled, mcdns.io/publish: 'true'}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: labelled-0}]
---
apiVersion: v1
kind: Service
metadata: {name: drained, namespace: shop, labels: {mcdns.io/publish: 'true'}}
spec: {type: LoadBalancer}
status: {loadBalancer: {ingress: [{ip: 192.0.2.13}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: drained-1, namespace: shop, labels: {kubernetes.io/service-name: drained, mcdns.io/publish: 'true'}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: drained-0}]
---
apiVersion: v1
kind: Service
metadata: {name: slow, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: slow.example.com, external-dns.kubernetes.io/ttl: '2000000000'}}
spec: {type: LoadBalancer}
status: {loadBalancer: {ingress: [{ip: 192.0.2.14}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: slow-1, namespace: shop, labels: {kubernetes.io/service-name: slow}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: slow-0}]
---
apiVersion: v1
kind: Service
metadata: {name: quick, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: quick.example.com, external-dns.kubernetes.io/ttl: '1'}}
spec: {type: LoadBalancer}
status: {loadBalancer: {ingress: [{ip: 192.0.2.15}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: quick-1, namespace: shop, labels: {kubernetes.io/service-name: quick}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: quick-0}]
---
apiVersion: v1
kind: Service
metadata: {name: checked, namespace: shop, labels: {mcdns.io/publish: 'true'}}
spec: {type: LoadBalancer}
status: {loadBalancer: {ingress: [{ip: 192.0.2.16}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: checked-1, namespace: shop, labels: {kubernetes.io/service-name: checked, mcdns.io/publish: 'true'}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: checked-0}]
---
apiVersion: v1
kind: Node
metadata: {name: n1}
spec: {podCIDR: 10.1.0.0/16}
status: {addresses: [{type: ExternalIP, address: 192.0.2.1}]}
---
apiVersion: multicluster.x-k8s.io/v1beta1
kind: ServiceImport
metadata: {name: web, namespace: shop}
spec: {type: ClusterSetIP, ips: [192.0.2.7], ports: [{name: http, protocol: TCP, port: 80}]}
