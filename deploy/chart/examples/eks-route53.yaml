# Publishes to Route 53 from EKS; see docs/tutorials/route53.md. Clients query Route 53, so the pods need no load balancer. The IAM
# policies are in deploy/aws.
serviceAccount:
  annotations:
    # IAM roles for service accounts. Remove this annotation if you use EKS Pod Identity.
    eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/mcdns-route53
service: {type: ClusterIP}
settings:
  publish:
    # Owner ID of the published records. Keep it stable and unique to this installation.
    manager: host
    to:
      - name: route53
        zones: [fed.example.com]
        # Writes nothing. Switch to `sync` after reviewing the plan.
        policy: dry-run
        route53:
          zoneType: public
          zoneIds: [Z0123456789ABCDEFGHIJ]
# Lets a new pod publish the last known targets of an unreachable member.
state:
  kind: persistent
  # EKS does not provide this StorageClass; see docs/tutorials/route53.md.
  storageClass: gp3
priorityClassName: system-cluster-critical
