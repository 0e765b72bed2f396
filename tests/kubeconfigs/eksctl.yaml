# Contexts as eksctl and `aws eks update-kubeconfig` write them.
apiVersion: v1
kind: Config
current-context: arn:aws:eks:eu-west-1:111122223333:cluster/Hub
clusters:
- name: Ohio-1.us-east-2.eksctl.io
  cluster:
    server: https://0A1B2C3D4E5F.GR7.us-east-2.eks.amazonaws.com
    certificate-authority-data: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1JSUJnakNDQVNlZ0F3SUJBZ0lVV1FFejRvZHpyN0NLanB2ZUorQ3IyVTRZZ3Z3d0NnWUlLb1pJemowRUF3SXcKRlRFVE1CRUdBMVVFQXd3S2EzVmlaWEp1WlhSbGN6QWdGdzB5TmpFeE1qRXhPRE13TXpkYUdBOHlNVEkyTVRBeQpPREU0TXpBek4xb3dGVEVUTUJFR0ExVUVBd3dLYTNWaVpYSnVaWFJsY3pCWk1CTUdCeXFHU000OUFnRUdDQ3FHClNNNDlBd0VIQTBJQUJNNHNtdEFsVTkrUEU0L2hMRkRHRzhBTDVLaHpmUUx2bWVFdlNTb25penU4dXJ5dnJZVjkKV3F0eWFHYVJtTXd2YUNGY05Rdy9JRGZtaTJLaG9HbUNaZDZqVXpCUk1CMEdBMVVkRGdRV0JCU204RmVlUVZxWAozOVNPdVI3NEVDZDkxL2VzZURBZkJnTlZIU01FR0RBV2dCU204RmVlUVZxWDM5U091Ujc0RUNkOTEvZXNlREFQCkJnTlZIUk1CQWY4RUJUQURBUUgvTUFvR0NDcUdTTTQ5QkFNQ0Ewa0FNRVlDSVFDMy9pSXI1YmhoMUNlOGRMSXIKMXF6RXJtRS9xZWxBbElDYVNLSXpZNEpxRXdJaEFJTHJTSjV1Z0JKNmNyYWZCR3BpcFc0MlVNdjlrKzFOeWFydgpuRzNsWDZjZAotLS0tLUVORCBDRVJUSUZJQ0FURS0tLS0tCg==
- name: arn:aws:eks:eu-west-1:111122223333:cluster/Hub
  cluster:
    server: https://5F4E3D2C1B0A.SK1.eu-west-1.eks.amazonaws.com
    certificate-authority-data: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1JSUJnakNDQVNlZ0F3SUJBZ0lVV1FFejRvZHpyN0NLanB2ZUorQ3IyVTRZZ3Z3d0NnWUlLb1pJemowRUF3SXcKRlRFVE1CRUdBMVVFQXd3S2EzVmlaWEp1WlhSbGN6QWdGdzB5TmpFeE1qRXhPRE13TXpkYUdBOHlNVEkyTVRBeQpPREU0TXpBek4xb3dGVEVUTUJFR0ExVUVBd3dLYTNWaVpYSnVaWFJsY3pCWk1CTUdCeXFHU000OUFnRUdDQ3FHClNNNDlBd0VIQTBJQUJNNHNtdEFsVTkrUEU0L2hMRkRHRzhBTDVLaHpmUUx2bWVFdlNTb25penU4dXJ5dnJZVjkKV3F0eWFHYVJtTXd2YUNGY05Rdy9JRGZtaTJLaG9HbUNaZDZqVXpCUk1CMEdBMVVkRGdRV0JCU204RmVlUVZxWAozOVNPdVI3NEVDZDkxL2VzZURBZkJnTlZIU01FR0RBV2dCU204RmVlUVZxWDM5U091Ujc0RUNkOTEvZXNlREFQCkJnTlZIUk1CQWY4RUJUQURBUUgvTUFvR0NDcUdTTTQ5QkFNQ0Ewa0FNRVlDSVFDMy9pSXI1YmhoMUNlOGRMSXIKMXF6RXJtRS9xZWxBbElDYVNLSXpZNEpxRXdJaEFJTHJTSjV1Z0JKNmNyYWZCR3BpcFc0MlVNdjlrKzFOeWFydgpuRzNsWDZjZAotLS0tLUVORCBDRVJUSUZJQ0FURS0tLS0tCg==
- name: odd
  cluster:
    server: https://127.0.0.1:6443
    insecure-skip-tls-verify: true
    tls-server-name: api.example
    proxy-url: http://proxy.example:3128
# Port 1 is where nobody listens.
- name: silent
  cluster:
    server: https://127.0.0.1:1
contexts:
- name: me@Ohio-1.us-east-2.eksctl.io
  context: {cluster: Ohio-1.us-east-2.eksctl.io, user: me@Ohio-1.us-east-2.eksctl.io}
- name: arn:aws:eks:eu-west-1:111122223333:cluster/Hub
  context: {cluster: "arn:aws:eks:eu-west-1:111122223333:cluster/Hub", user: "arn:aws:eks:eu-west-1:111122223333:cluster/Hub"}
- name: odd
  context: {cluster: odd, user: nobody}
- name: silent
  context: {cluster: silent, user: nobody}
- name: absent
  context: {cluster: silent, user: absent}
- name: expired
  context: {cluster: silent, user: expired}
users:
- name: me@Ohio-1.us-east-2.eksctl.io
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1beta1
      command: aws
      args: [eks, get-token, --cluster-name, Ohio-1, --region, us-east-2]
- name: arn:aws:eks:eu-west-1:111122223333:cluster/Hub
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1beta1
      command: aws
      args: [eks, get-token, --cluster-name, Hub, --region, eu-west-1]
- name: nobody
  user: {}
# The program is not installed.
- name: absent
  user:
    exec: {apiVersion: client.authentication.k8s.io/v1, command: mcdns-test-absent, interactiveMode: Never}
# The program says why it fails, as `aws` does once a login has expired.
- name: expired
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1
      command: /bin/sh
      args: [-c, "echo run aws sso login >&2; exit 255"]
      interactiveMode: Never
