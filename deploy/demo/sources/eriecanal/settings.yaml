version: 1
sources:
  directory: .
  discovery: {domain: galactic, from: [flomesh]}
clients:
  networks:
    - {cidr: 203.0.113.0/24, cluster: cluster-2}
