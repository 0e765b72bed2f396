---
# member: Namespace kube-federation-system
apiVersion: v1
kind: Namespace
metadata:
  annotations:
    mcdns.io/member: ohio-1
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: kube-federation-system
---
# member: ServiceAccount kube-federation-system/ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
apiVersion: v1
kind: ServiceAccount
metadata:
  annotations:
    mcdns.io/member: ohio-1
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
  namespace: kube-federation-system
---
# member: ClusterRole mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  annotations:
    mcdns.io/member: ohio-1
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
rules:
- apiGroups:
  - ""
  resources:
  - services
  - endpoints
  - nodes
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - networking.k8s.io
  - extensions
  resources:
  - ingresses
  verbs:
  - get
  - list
  - watch
- nonResourceURLs:
  - /readyz
  - /healthz
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - kube-system
  resources:
  - namespaces
  verbs:
  - get
---
# member: ClusterRoleBinding mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  annotations:
    mcdns.io/member: ohio-1
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
subjects:
- kind: ServiceAccount
  name: ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
  namespace: kube-federation-system
---
# member: Role kube-federation-system/mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  annotations:
    mcdns.io/member: ohio-1
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
  namespace: kube-federation-system
rules:
- apiGroups:
  - ""
  resourceNames:
  - ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
  resources:
  - serviceaccounts/token
  verbs:
  - create
---
# member: RoleBinding kube-federation-system/mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  annotations:
    mcdns.io/member: ohio-1
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
  namespace: kube-federation-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mcdns:ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
subjects:
- kind: ServiceAccount
  name: ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
  namespace: kube-federation-system
---
# host: Secret kube-federation-system/ohio-1-mcdns
apiVersion: v1
kind: Secret
metadata:
  annotations:
    mcdns.io/expires: <when the token ends>
    mcdns.io/member: ohio-1
    mcdns.io/service-account: kube-federation-system/ohio-1-arn-aws-eks-eu-west-1-111122223333-cluster-hub
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: ohio-1-mcdns
  namespace: kube-federation-system
stringData:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
    MIIBgjCCASegAwIBAgIUWQEz4odzr7CKjpveJ+Cr2U4YgvwwCgYIKoZIzj0EAwIw
    FTETMBEGA1UEAwwKa3ViZXJuZXRlczAgFw0yNjExMjExODMwMzdaGA8yMTI2MTAy
    ODE4MzAzN1owFTETMBEGA1UEAwwKa3ViZXJuZXRlczBZMBMGByqGSM49AgEGCCqG
    SM49AwEHA0IABM4smtAlU9+PE4/hLFDGG8AL5KhzfQLvmeEvSSonizu8uryvrYV9
    WqtyaGaRmMwvaCFcNQw/IDfmi2KhoGmCZd6jUzBRMB0GA1UdDgQWBBSm8FeeQVqX
    39SOuR74ECd91/eseDAfBgNVHSMEGDAWgBSm8FeeQVqX39SOuR74ECd91/eseDAP
    BgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0kAMEYCIQC3/iIr5bhh1Ce8dLIr
    1qzErmE/qelAlICaSKIzY4JqEwIhAILrSJ5ugBJ6crafBGpipW42UMv9k+1Nyarv
    nG3lX6cd
    -----END CERTIFICATE-----
  token: <token of the ServiceAccount, from TokenRequest>
type: Opaque
---
# host: KubeFedCluster kube-federation-system/ohio-1
apiVersion: core.kubefed.io/v1beta1
kind: KubeFedCluster
metadata:
  annotations:
    mcdns.io/joined-server: https://0a1b2c3d4e5f.gr7.us-east-2.eks.amazonaws.com
  labels:
    app.kubernetes.io/managed-by: mcdns
  name: ohio-1
  namespace: kube-federation-system
spec:
  apiEndpoint: https://0a1b2c3d4e5f.gr7.us-east-2.eks.amazonaws.com
  caBundle: >-
    LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1JSUJnakNDQVNlZ0F3SUJBZ0lVV1FFejRvZHpyN0NLanB2ZUorQ3IyVTRZZ3Z3d0NnWUlLb1pJemowRUF3SXcKRlRFVE1CRUdBMVVFQXd3S2EzVmlaWEp1WlhSbGN6QWdGdzB5TmpFeE1qRXhPRE13TXpkYUdBOHlNVEkyTVRBeQpPREU0TXpBek4xb3dGVEVUTUJFR0ExVUVBd3dLYTNWaVpYSnVaWFJsY3pCWk1CTUdCeXFHU000OUFnRUdDQ3FHClNNNDlBd0VIQTBJQUJNNHNtdEFsVTkrUEU0L2hMRkRHRzhBTDVLaHpmUUx2bWVFdlNTb25penU4dXJ5dnJZVjkKV3F0eWFHYVJtTXd2YUNGY05Rdy9JRGZtaTJLaG9HbUNaZDZqVXpCUk1CMEdBMVVkRGdRV0JCU204RmVlUVZxWAozOVNPdVI3NEVDZDkxL2VzZURBZkJnTlZIU01FR0RBV2dCU204RmVlUVZxWDM5U091Ujc0RUNkOTEvZXNlREFQCkJnTlZIUk1CQWY4RUJUQURBUUgvTUFvR0NDcUdTTTQ5QkFNQ0Ewa0FNRVlDSVFDMy9pSXI1YmhoMUNlOGRMSXIKMXF6RXJtRS9xZWxBbElDYVNLSXpZNEpxRXdJaEFJTHJTSjV1Z0JKNmNyYWZCR3BpcFc0MlVNdjlrKzFOeWFydgpuRzNsWDZjZAotLS0tLUVORCBDRVJUSUZJQ0FURS0tLS0tCg==
  secretRef:
    name: ohio-1-mcdns
