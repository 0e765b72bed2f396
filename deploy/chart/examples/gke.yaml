# GKE 1.33.1 or later, with the add-on HttpLoadBalancing: one static address for UDP and TCP. Not run on GKE. Reserve the
# address first: gcloud compute addresses create mcdns --region REGION
advertise: [198.51.100.10]
service:
  loadBalancerClass: networking.gke.io/l4-regional-external
  annotations:
    # The name of the address, not the address itself.
    networking.gke.io/load-balancer-ip-addresses: mcdns
  # A new installation on GKE 1.36.2-gke.1498000 or later can omit this.
  separateTcp: true
state:
  kind: persistent
