apiVersion: v1
items:
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: DNSEndpoint
  metadata:
    name: ingress-dashboards
    namespace: factory
    ownerReferences:
    - apiVersion: multiclusterdns.kubefed.io/v1alpha1
      controller: true
      kind: IngressDNSRecord
      name: dashboards
  spec:
    endpoints:
    - dnsName: dashboards.plant.example.net
      recordTTL: 60
      recordType: A
      targets:
      - "203.0.113.21"
    - dnsName: dashboards.plant.example.net
      recordTTL: 60
      recordType: AAAA
      targets:
      - 2001:db8:b::21
    - dnsName: plant.example.net
      recordTTL: 60
      recordType: A
      targets:
      - "203.0.113.21"
    - dnsName: plant.example.net
      recordTTL: 60
      recordType: AAAA
      targets:
      - 2001:db8:b::21
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: DNSEndpoint
  metadata:
    name: service-archive
    namespace: factory
    ownerReferences:
    - apiVersion: multiclusterdns.kubefed.io/v1alpha1
      controller: true
      kind: ServiceDNSRecord
      name: archive
  spec:
    endpoints:
    - dnsName: archive.factory.plant.svc.berlin.plant.example.net
      recordTTL: 60
      recordType: CNAME
      targets:
      - archive.factory.plant.svc.plant.example.net
    - dnsName: archive.factory.plant.svc.hall-1.berlin.plant.example.net
      recordTTL: 60
      recordType: CNAME
      targets:
      - archive.factory.plant.svc.berlin.plant.example.net
    - dnsName: archive.factory.plant.svc.hall-1.hamburg.plant.example.net
      recordTTL: 60
      recordType: A
      targets:
      - "203.0.113.151"
    - dnsName: archive.factory.plant.svc.hall-1.hamburg.plant.example.net
      recordTTL: 60
      recordType: AAAA
      targets:
      - 2001:db8:a::51
    - dnsName: archive.factory.plant.svc.hall-2.berlin.plant.example.net
      recordTTL: 60
      recordType: CNAME
      targets:
      - archive.factory.plant.svc.berlin.plant.example.net
    - dnsName: archive.factory.plant.svc.hamburg.plant.example.net
      recordTTL: 60
      recordType: A
      targets:
      - "203.0.113.151"
    - dnsName: archive.factory.plant.svc.hamburg.plant.example.net
      recordTTL: 60
      recordType: AAAA
      targets:
      - 2001:db8:a::51
    - dnsName: archive.factory.plant.svc.plant.example.net
      recordTTL: 60
      recordType: A
      targets:
      - "203.0.113.151"
    - dnsName: archive.factory.plant.svc.plant.example.net
      recordTTL: 60
      recordType: AAAA
      targets:
      - 2001:db8:a::51
    - dnsName: archive.plant.example.net
      recordTTL: 60
      recordType: CNAME
      targets:
      - archive.factory.plant.svc.plant.example.net
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: DNSEndpoint
  metadata:
    name: service-telemetry
    namespace: factory
    ownerReferences:
    - apiVersion: multiclusterdns.kubefed.io/v1alpha1
      controller: true
      kind: ServiceDNSRecord
      name: telemetry
  spec:
    endpoints:
    - dnsName: telemetry.factory.plant.svc.berlin.plant.example.net
      recordTTL: 30
      recordType: A
      targets:
      - "203.0.113.20"
    - dnsName: telemetry.factory.plant.svc.berlin.plant.example.net
      recordTTL: 30
      recordType: AAAA
      targets:
      - 2001:db8:b::20
    - dnsName: telemetry.factory.plant.svc.hall-1.berlin.plant.example.net
      recordTTL: 30
      recordType: A
      targets:
      - "203.0.113.20"
    - dnsName: telemetry.factory.plant.svc.hall-1.berlin.plant.example.net
      recordTTL: 30
      recordType: AAAA
      targets:
      - 2001:db8:b::20
    - dnsName: telemetry.factory.plant.svc.hall-1.hamburg.plant.example.net
      recordTTL: 30
      recordType: CNAME
      targets:
      - telemetry.factory.plant.svc.hamburg.plant.example.net
    - dnsName: telemetry.factory.plant.svc.hall-2.berlin.plant.example.net
      recordTTL: 30
      recordType: A
      targets:
      - "203.0.113.20"
    - dnsName: telemetry.factory.plant.svc.hall-2.berlin.plant.example.net
      recordTTL: 30
      recordType: AAAA
      targets:
      - 2001:db8:b::20
    - dnsName: telemetry.factory.plant.svc.hamburg.plant.example.net
      recordTTL: 30
      recordType: CNAME
      targets:
      - telemetry.factory.plant.svc.plant.example.net
    - dnsName: telemetry.factory.plant.svc.plant.example.net
      recordTTL: 30
      recordType: A
      targets:
      - "203.0.113.20"
    - dnsName: telemetry.factory.plant.svc.plant.example.net
      recordTTL: 30
      recordType: AAAA
      targets:
      - 2001:db8:b::20
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: IngressDNSRecord
  metadata:
    name: dashboards
    namespace: factory
  spec:
    hosts:
    - dashboards.plant.example.net
    - plant.example.net
  status:
    conditions:
    - message: the record is accepted
      observedGeneration: 0
      reason: Accepted
      status: "True"
      type: Accepted
    - message: no other object claims this record's DNS names
      observedGeneration: 0
      reason: NoConflict
      status: "False"
      type: Conflict
    - message: cluster hamburg is not ready, and the grace period is over
      observedGeneration: 0
      reason: ClusterUnready
      status: "True"
      type: Degraded
    - message: 2 addresses in 1 cluster
      observedGeneration: 0
      reason: Published
      status: "True"
      type: Ready
    dns:
    - cluster: berlin
      loadBalancer:
        ingress:
        - ip: 2001:db8:b::21
        - ip: "203.0.113.21"
    - cluster: hamburg
      loadBalancer: {}
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: ServiceDNSRecord
  metadata:
    name: archive
    namespace: factory
  spec:
    dnsPrefix: archive
    domainRef: plant
  status:
    conditions:
    - message: the record is accepted
      observedGeneration: 0
      reason: Accepted
      status: "True"
      type: Accepted
    - message: no other object claims this record's DNS names
      observedGeneration: 0
      reason: NoConflict
      status: "False"
      type: Conflict
    - message: >-
        cluster hamburg is not ready, but its last known targets stay because every
        cluster with targets is unready
      observedGeneration: 0
      reason: ClusterUnready
      status: "True"
      type: Degraded
    - message: 2 addresses in 1 cluster
      observedGeneration: 0
      reason: Published
      status: "True"
      type: Ready
    dns:
    - cluster: berlin
      loadBalancer: {}
      region: berlin
      zones:
      - hall-1
      - hall-2
    - cluster: hamburg
      loadBalancer:
        ingress:
        - ip: 2001:db8:a::51
        - ip: "203.0.113.151"
      region: hamburg
      zones:
      - hall-1
    domain: plant.example.net
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: ServiceDNSRecord
  metadata:
    name: telemetry
    namespace: factory
  spec:
    domainRef: plant
    recordTTL: 30
  status:
    conditions:
    - message: the record is accepted
      observedGeneration: 0
      reason: Accepted
      status: "True"
      type: Accepted
    - message: no other object claims this record's DNS names
      observedGeneration: 0
      reason: NoConflict
      status: "False"
      type: Conflict
    - message: cluster hamburg is not ready, and the grace period is over
      observedGeneration: 0
      reason: ClusterUnready
      status: "True"
      type: Degraded
    - message: 2 addresses in 1 cluster
      observedGeneration: 0
      reason: Published
      status: "True"
      type: Ready
    dns:
    - cluster: berlin
      loadBalancer:
        ingress:
        - ip: 2001:db8:b::20
        - ip: "203.0.113.20"
      region: berlin
      zones:
      - hall-1
      - hall-2
    - cluster: hamburg
      loadBalancer: {}
      region: hamburg
      zones:
      - hall-1
    domain: plant.example.net
kind: List
metadata:
  resourceVersion: ""
