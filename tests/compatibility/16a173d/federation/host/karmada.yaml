apiVersion: v1
kind: Service
metadata: {name: placed, namespace: shop}
spec: {type: LoadBalancer, selector: {app: placed}}
---
apiVersion: work.karmada.io/v1alpha2
kind: ResourceBinding
metadata: {name: placed-service, namespace: shop}
spec: {resource: {apiVersion: v1, kind: Service, namespace: shop, name: placed}, clusters: [{name: c1}, {name: c2}, {name: c3},
    {name: c6}]}
status: {aggregatedStatus: [{clusterName: c1, applied: true, status: {loadBalancer: {ingress: [{ip: 192.0.2.61}]}}}, {clusterName: c2,
      applied: true, status: {loadBalancer: {ingress: [{ip: 192.0.2.62}]}}}, {clusterName: c3, applied: true, status: {
        loadBalancer: {ingress: [{ip: 192.0.2.63}]}}}, {clusterName: c6, applied: true, status: {loadBalancer: {ingress: [
            {ip: 192.0.2.66}]}}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: front, namespace: shop}
spec: {template: {metadata: {labels: {app: placed}}}}
---
apiVersion: work.karmada.io/v1alpha2
kind: ResourceBinding
metadata: {name: front-deployment, namespace: shop}
spec: {resource: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: front}, clusters: [{name: c3}, {name: c6},
    {name: c1}]}
status: {aggregatedStatus: [{clusterName: c3, applied: true, status: {replicas: 2, readyReplicas: 2}}, {clusterName: c6, applied: true,
      status: {replicas: 2, readyReplicas: 2}}, {clusterName: c1, applied: true, status: {replicas: 2, readyReplicas: 0}}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: back, namespace: shop}
spec: {template: {metadata: {labels: {app: placed}}}}
---
apiVersion: work.karmada.io/v1alpha2
kind: ResourceBinding
metadata: {name: back-statefulset, namespace: shop}
spec: {resource: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: back}, clusters: [{name: c2}]}
status: {aggregatedStatus: [{clusterName: c2, applied: true, status: {replicas: 2, readyReplicas: 1}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: placed, namespace: shop}
spec: {rules: [{host: placed.example.com}]}
---
apiVersion: work.karmada.io/v1alpha2
kind: ResourceBinding
metadata: {name: placed-ingress, namespace: shop}
spec: {resource: {apiVersion: networking.k8s.io/v1, kind: Ingress, namespace: shop, name: placed}, clusters: [{name: c3}]}
status: {aggregatedStatus: [{clusterName: c3, applied: true, status: {loadBalancer: {ingress: [{ip: 192.0.2.64}]}}}]}
