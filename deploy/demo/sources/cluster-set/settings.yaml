version: 1
sources:
  directory: .
  clusterSet: {cluster: ohio}
clients:
  # `dig -b 127.0.0.2` gets the view of paris.
  networks: [{cidr: 127.0.0.2/32, cluster: paris}]
