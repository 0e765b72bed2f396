# With the Prometheus operator and Grafana's side car in the cluster: metrics, alert rules and the dashboard. Goes with any
# other file of values, as one more `--values`. The label is what the operator of kube-prometheus-stack looks for: the name
# of its release.
serviceMonitor:
  enabled: true
  labels: {release: kube-prometheus-stack}
prometheusRule:
  enabled: true
  labels: {release: kube-prometheus-stack}
dashboard:
  enabled: true
