- name: ohio-1
  health: Ready
  reason: ClusterReady
  cordoned: false
  region: us-east-2
  availabilityZones:
  - us-east-2a
  - us-east-2b
  records: 3
  workloads: 3
  targets: 3
  created: "2026-03-02T09:10:00Z"
  origin: deploy/demo/two-regions/host/clusters.yaml:2
- name: ohio-2
  health: Ready
  reason: ClusterReady
  cordoned: false
  region: us-east-2
  availabilityZones:
  - us-east-2c
  records: 1
  workloads: 1
  targets: 1
  created: "2026-03-02T09:10:00Z"
  origin: deploy/demo/two-regions/host/clusters.yaml:28
- name: tokyo-1
  health: Ready
  reason: ClusterReady
  cordoned: false
  region: ap-northeast-1
  availabilityZones:
  - ap-northeast-1a
  - ap-northeast-1c
  records: 2
  workloads: 2
  targets: 2
  created: "2026-03-02T09:10:00Z"
  origin: deploy/demo/two-regions/host/clusters.yaml:54
