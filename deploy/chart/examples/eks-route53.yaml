# The Route 53 record syncer on EKS: mcdns observes the members, and Route 53 answers. The manual's page "Route 53 on EKS"
# walks through it. Nobody has to ask the pods, so they have no load balancer; the policy and the trust of the role are in
# deploy/aws.
serviceAccount:
  annotations:
    # IAM roles for service accounts. With EKS Pod Identity the association says it, and this line goes.
    eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/mcdns-route53
service: {type: ClusterIP}
settings:
  publish:
    # Whose the records are: of this installation and no other, for as long as they stand there.
    manager: host
    to:
      - name: route53
        zones: [fed.example.com]
        # To begin: nothing that stands there is changed. Then `sync`.
        policy: create-only
        route53:
          zoneType: public
          zoneIds: [Z0123456789ABCDEFGHIJ]
# A pod that starts while a member is out of reach still publishes what it last saw there.
state:
  kind: persistent
  # EKS brings no class of this name: the manual's page "Installing" has it.
  storageClass: gp3
priorityClassName: system-cluster-critical
