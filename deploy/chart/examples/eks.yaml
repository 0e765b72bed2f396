# On EKS with the AWS Load Balancer Controller: one network load balancer with fixed addresses for UDP and TCP, with pods
# as its targets, so that the client's address arrives. Make and label the namespace first, so that an update waits until the
# load balancer uses a new pod: elbv2.k8s.aws/pod-readiness-gate-inject=enabled
advertise: [198.51.100.10, 198.51.100.11]
service:
  loadBalancerClass: service.k8s.aws/nlb
  annotations:
    service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing
    service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
    # TCP_UDP is one listener for both, which one Service port number needs.
    service.beta.kubernetes.io/aws-load-balancer-enable-tcp-udp-listener: "true"
    # Of targets that are addresses, the client's address is kept on request for TCP.
    service.beta.kubernetes.io/aws-load-balancer-target-group-attributes: preserve_client_ip.enabled=true
    # Elastic addresses, one for each subnet, are what a parent zone can have as glue.
    service.beta.kubernetes.io/aws-load-balancer-eip-allocations: eipalloc-0000000000000000a,eipalloc-0000000000000000b
    # Each of these addresses then reaches pods in every availability zone, not only in its own.
    service.beta.kubernetes.io/aws-load-balancer-attributes: load_balancing.cross_zone.enabled=true
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-protocol: http
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-port: "8080"
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-path: /readyz
# The load balancer has one port of the pods for 853/tcp and 853/udp.
ports: {quic: 8530}
# It goes on sending to a pod for some two minutes after that is to end.
drainSeconds: 150
terminationGracePeriodSeconds: 180
networkPolicy:
  # The load balancer's own addresses ask for health: the subnets that it is in.
  adminFrom:
    - ipBlock: {cidr: 10.0.0.0/16}
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
state:
  kind: persistent
  # EKS brings no class of this name: the manual's page "Installing" has it.
  storageClass: gp3
priorityClassName: system-cluster-critical
