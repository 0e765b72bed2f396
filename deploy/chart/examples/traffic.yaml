# One of several installations that share the results of their health checks, and that send clients to the nearest
# region; see docs/reference/health-checks.md. Each installation needs the same token, and a certificate for its name in `peers`:
#   kubectl --namespace kube-federation-system create secret generic mcdns-peer-token --from-file=token
#   kubectl --namespace kube-federation-system create secret tls mcdns-peer-tls --cert tls.crt --key tls.key
#   kubectl --namespace kube-federation-system create secret generic mcdns-peer-ca --from-file=ca.crt
probes:
  vantagePoint: ohio
  peers: ["https://mcdns.tokyo.example:8443", "https://mcdns.dublin.example:8443"]
  tokenSecret: mcdns-peer-token
  tlsSecret: mcdns-peer-tls
  caSecret: mcdns-peer-ca
  allowedPorts: [80, 443, 8000-8999]
  service:
    loadBalancerSourceRanges: [198.51.100.0/24, 203.0.113.0/24]
clients:
  networks:
    - {cidr: 10.1.0.0/16, cluster: ohio-1}
  regions:
    berlin: {latitude: 52.5, longitude: 13.4}
  geoip:
    volume: {persistentVolumeClaim: {claimName: geoip, readOnly: true}}
