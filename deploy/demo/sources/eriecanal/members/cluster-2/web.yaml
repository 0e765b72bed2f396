# The service runs in cluster-1 and cluster-3. mcdns reads only cluster-2, which imports it.
apiVersion: flomesh.io/v1alpha1
kind: ServiceImport
metadata: {name: web, namespace: shop}
spec:
  type: ClusterSetIP
  ports:
    - port: 8080
      protocol: TCP
      endpoints:
        - clusterKey: us/us1/default/cluster-1
          target: {host: 192.0.2.1, ip: 192.0.2.1, port: 80, path: /}
        - clusterKey: eu/eu1/default/cluster-3
          target: {host: 192.0.2.3, ip: 192.0.2.3, port: 80, path: /}
---
# Clients in cluster-2 get cluster-1 in three of four answers. Try: dig +subnet=203.0.113.0/24
apiVersion: flomesh.io/v1alpha1
kind: GlobalTrafficPolicy
metadata: {name: web, namespace: shop}
spec:
  lbType: ActiveActive
  targets:
    - {clusterKey: us/us1/default/cluster-1, weight: 75}
    - {clusterKey: eu/eu1/default/cluster-3, weight: 25}
