apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: blog, namespace: shop, labels: {mcdns.io/publish: 'true'}}
spec: {rules: [{host: blog.example.com, http: {paths: [{backend: {service: {name: web}}}]}}]}
status: {loadBalancer: {ingress: [{hostname: lb.test}]}}
---
apiVersion: v1
kind: Service
metadata: {name: ports, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: ports.example.com}}
spec: {type: NodePort}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: ports-1, namespace: shop, labels: {kubernetes.io/service-name: ports}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: ports-0}]
---
apiVersion: v1
kind: Service
metadata: {name: pods, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: pods.example.com}}
spec: {clusterIP: None}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: pods-1, namespace: shop, labels: {kubernetes.io/service-name: pods, service.kubernetes.io/headless: ''}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: pods-0}, {addresses: [10.0.0.2], hostname: pods-1}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {team: shop}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec: {gatewayClassName: any, listeners: [{name: https, protocol: HTTPS, port: 443, allowedRoutes: {namespaces: {from: Selector,
          selector: {matchLabels: {team: shop}}}}}]}
status: {addresses: [{value: 192.0.2.30}], conditions: [{type: Programmed, status: 'True'}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: extra, namespace: infra}
spec: {parentRef: {name: edge}, listeners: [{name: tls, protocol: TLS, port: 8443, allowedRoutes: {namespaces: {from: All}}}]}
status: {conditions: [{type: Accepted, status: 'True'}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: http, namespace: shop}
spec: {parentRefs: [{name: edge, namespace: infra}], hostnames: [http.example.com], rules: [{backendRefs: [{name: web, port: 80}]}]}
status: {parents: [{parentRef: {name: edge, namespace: infra}, controllerName: example.com/gateway, conditions: [{type: Accepted,
          status: 'True'}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: grpc, namespace: shop}
spec: {parentRefs: [{name: edge, namespace: infra}], hostnames: [grpc.example.com], rules: [{backendRefs: [{name: web, port: 80}]}]}
status: {parents: [{parentRef: {name: edge, namespace: infra}, controllerName: example.com/gateway, conditions: [{type: Accepted,
          status: 'True'}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {name: tls, namespace: shop}
spec: {parentRefs: [{kind: ListenerSet, name: extra, namespace: infra}], hostnames: [tls.example.com], rules: [{backendRefs: [
        {name: web, port: 80}]}]}
status: {parents: [{parentRef: {kind: ListenerSet, name: extra, namespace: infra}, controllerName: example.com/gateway, conditions: [
        {type: Accepted, status: 'True'}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: exported, namespace: shop}
spec: {type: LoadBalancer}
status: {loadBalancer: {ingress: [{ip: 192.0.2.40}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: exported-1, namespace: shop, labels: {kubernetes.io/service-name: exported}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: exported-0}]
---
apiVersion: multicluster.x-k8s.io/v1beta1
kind: ServiceExport
metadata: {name: exported, namespace: shop}
---
apiVersion: multicluster.x-k8s.io/v1beta1
kind: ServiceImport
metadata: {name: db, namespace: shop}
spec: {type: Headless, ports: [{name: pg, protocol: TCP, port: 5432}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: db-c2, namespace: shop, labels: {multicluster.kubernetes.io/service-name: db, multicluster.kubernetes.io/source-cluster: c2}}
addressType: IPv4
endpoints: [{hostname: db-0, addresses: [198.51.100.41]}]
ports: [{name: pg, protocol: TCP, port: 5432}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: mesh-1, namespace: shop, labels: {kubernetes.io/service-name: mesh}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hostname: mesh-0}]
---
apiVersion: flomesh.io/v1alpha1
kind: ServiceExport
metadata: {name: mesh, namespace: shop}
spec: {rules: [{portNumber: 80, path: /}]}
status: {conditions: [{type: Valid, status: 'True'}]}
---
apiVersion: flomesh.io/v1alpha1
kind: ServiceImport
metadata: {name: mesh, namespace: shop}
spec: {ports: [{port: 80, endpoints: [{clusterKey: eu/eu1/default/c4, target: {host: 198.51.100.4, path: /}}]}]}
---
apiVersion: flomesh.io/v1alpha1
kind: GlobalTrafficPolicy
metadata: {name: mesh, namespace: shop}
spec: {lbType: Locality}
