apiVersion: v1
items:
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: DNSEndpoint
  metadata:
    name: ingress-storefront
    namespace: shop
    ownerReferences:
    - apiVersion: multiclusterdns.kubefed.io/v1alpha1
      controller: true
      kind: IngressDNSRecord
      name: storefront
  spec:
    endpoints:
    - dnsName: "*.shop.example.com"
      recordTTL: 30
      recordType: A
      targets:
      - "192.0.2.51"
      - "198.51.100.61"
    - dnsName: www.example.com
      recordTTL: 30
      recordType: A
      targets:
      - "192.0.2.51"
      - "198.51.100.61"
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: DNSEndpoint
  metadata:
    name: service-checkout
    namespace: shop
    ownerReferences:
    - apiVersion: multiclusterdns.kubefed.io/v1alpha1
      controller: true
      kind: ServiceDNSRecord
      name: checkout
  spec:
    endpoints:
    - dnsName: checkout.shop.galactic.svc.ap-northeast-1.example.com
      recordTTL: 60
      recordType: CNAME
      targets:
      - checkout.shop.galactic.svc.example.com
    - dnsName: checkout.shop.galactic.svc.ap-northeast-1a.ap-northeast-1.example.com
      recordTTL: 60
      recordType: CNAME
      targets:
      - checkout.shop.galactic.svc.ap-northeast-1.example.com
    - dnsName: checkout.shop.galactic.svc.ap-northeast-1c.ap-northeast-1.example.com
      recordTTL: 60
      recordType: CNAME
      targets:
      - checkout.shop.galactic.svc.ap-northeast-1.example.com
    - dnsName: checkout.shop.galactic.svc.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.41"
    - dnsName: checkout.shop.galactic.svc.us-east-2.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.41"
    - dnsName: checkout.shop.galactic.svc.us-east-2a.us-east-2.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.41"
    - dnsName: checkout.shop.galactic.svc.us-east-2b.us-east-2.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.41"
    - dnsName: checkout.shop.galactic.svc.us-east-2c.us-east-2.example.com
      recordTTL: 60
      recordType: CNAME
      targets:
      - checkout.shop.galactic.svc.us-east-2.example.com
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: DNSEndpoint
  metadata:
    name: service-web
    namespace: shop
    ownerReferences:
    - apiVersion: multiclusterdns.kubefed.io/v1alpha1
      controller: true
      kind: ServiceDNSRecord
      name: web
  spec:
    endpoints:
    - dnsName: web.example.com
      recordTTL: 60
      recordType: CNAME
      targets:
      - web.shop.galactic.svc.example.com
    - dnsName: web.shop.galactic.svc.ap-northeast-1.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "198.51.100.31"
    - dnsName: web.shop.galactic.svc.ap-northeast-1a.ap-northeast-1.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "198.51.100.31"
    - dnsName: web.shop.galactic.svc.ap-northeast-1c.ap-northeast-1.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "198.51.100.31"
    - dnsName: web.shop.galactic.svc.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.11"
      - "192.0.2.12"
      - "192.0.2.21"
      - "198.51.100.31"
    - dnsName: web.shop.galactic.svc.us-east-2.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.11"
      - "192.0.2.12"
      - "192.0.2.21"
    - dnsName: web.shop.galactic.svc.us-east-2a.us-east-2.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.11"
      - "192.0.2.12"
    - dnsName: web.shop.galactic.svc.us-east-2b.us-east-2.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.11"
      - "192.0.2.12"
    - dnsName: web.shop.galactic.svc.us-east-2c.us-east-2.example.com
      recordTTL: 60
      recordType: A
      targets:
      - "192.0.2.21"
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: IngressDNSRecord
  metadata:
    name: storefront
    namespace: shop
  spec:
    hosts:
    - www.example.com
    - "*.shop.example.com"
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
    - message: every cluster is included at all its levels
      observedGeneration: 0
      reason: Complete
      status: "False"
      type: Degraded
    - message: 2 addresses in 2 clusters
      observedGeneration: 0
      reason: Published
      status: "True"
      type: Ready
    dns:
    - cluster: ohio-1
      loadBalancer:
        ingress:
        - hostname: e5b4alb-5555.us-east-2.elb.amazonaws.test
    - cluster: ohio-2
      loadBalancer: {}
    - cluster: tokyo-1
      loadBalancer:
        ingress:
        - hostname: f6a5alb-6666.ap-northeast-1.elb.amazonaws.test
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: ServiceDNSRecord
  metadata:
    name: checkout
    namespace: shop
  spec:
    domainRef: galactic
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
    - message: every cluster is included at all its levels
      observedGeneration: 0
      reason: Complete
      status: "False"
      type: Degraded
    - message: 1 address in 1 cluster
      observedGeneration: 0
      reason: Published
      status: "True"
      type: Ready
    dns:
    - cluster: ohio-1
      loadBalancer:
        ingress:
        - hostname: d4c3pay-4444.elb.us-east-2.amazonaws.test
      region: us-east-2
      zones:
      - us-east-2a
      - us-east-2b
    - cluster: ohio-2
      loadBalancer: {}
      region: us-east-2
      zones:
      - us-east-2c
    - cluster: tokyo-1
      loadBalancer: {}
      region: ap-northeast-1
      zones:
      - ap-northeast-1a
      - ap-northeast-1c
    domain: example.com
- apiVersion: multiclusterdns.kubefed.io/v1alpha1
  kind: ServiceDNSRecord
  metadata:
    name: web
    namespace: shop
  spec:
    dnsPrefix: web
    domainRef: galactic
    recordTTL: 60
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
    - message: every cluster is included at all its levels
      observedGeneration: 0
      reason: Complete
      status: "False"
      type: Degraded
    - message: 4 addresses in 3 clusters
      observedGeneration: 0
      reason: Published
      status: "True"
      type: Ready
    dns:
    - cluster: ohio-1
      loadBalancer:
        ingress:
        - hostname: a1f0web-1111.elb.us-east-2.amazonaws.test
      region: us-east-2
      zones:
      - us-east-2a
      - us-east-2b
    - cluster: ohio-2
      loadBalancer:
        ingress:
        - hostname: b2e1web-2222.elb.us-east-2.amazonaws.test
      region: us-east-2
      zones:
      - us-east-2c
    - cluster: tokyo-1
      loadBalancer:
        ingress:
        - hostname: c3d2web-3333.elb.ap-northeast-1.amazonaws.test
      region: ap-northeast-1
      zones:
      - ap-northeast-1a
      - ap-northeast-1c
    domain: example.com
kind: List
metadata:
  resourceVersion: ""
