apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: Domain
metadata: {name: galactic, namespace: kube-federation-system}
domain: example.com
nameServer: 192.0.2.53
namespaceRules: [{namespace: shop, names: ['*.example.com']}]
---
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: Domain
metadata: {name: signed, namespace: kube-federation-system}
domain: example.net
nameServer: 192.0.2.53
---
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: ServiceDNSRecord
metadata: {name: web, namespace: shop}
spec: {domainRef: galactic}
---
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: IngressDNSRecord
metadata: {name: store, namespace: shop}
spec: {hosts: [store.example.com, store.example.net]}
---
apiVersion: externaldns.k8s.io/v1alpha1
kind: DNSEndpoint
metadata: {name: routed, namespace: shop}
spec: {endpoints: [{dnsName: weighted.example.com, recordType: A, targets: [192.0.2.70], setIdentifier: blue, providerSpecific: [
        {name: aws/weight, value: '0'}]}, {dnsName: weighted.example.com, recordType: A, targets: [192.0.2.71], setIdentifier: green,
      providerSpecific: [{name: aws/weight, value: '10'}]}, {dnsName: alias.example.com, recordType: CNAME, targets: [
        lb.test], providerSpecific: [{name: alias, value: 'true'}]}, {dnsName: text.example.com, recordType: TXT,
      targets: [plain]}]}
---
apiVersion: externaldns.k8s.io/v1alpha1
kind: DNSEndpoint
metadata: {name: refused, namespace: blog}
spec: {endpoints: [{dnsName: refused.example.com, recordType: A, targets: [192.0.2.72]}]}
