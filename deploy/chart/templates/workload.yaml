{{- $persistent := eq .Values.state.kind "persistent" }}
{{- if and $persistent (gt (len (include "mcdns.fullname" .)) 52) }}
{{- fail "with state.kind persistent, names have at most 52 characters, or Kubernetes cannot label the pods; set fullnameOverride" }}
{{- end }}
{{- if ge (int .Values.drainSeconds) (int .Values.terminationGracePeriodSeconds) }}
{{- fail "terminationGracePeriodSeconds must be more than drainSeconds, which are part of it" }}
{{- end }}
{{- with include "mcdns.formerWorkload" . | fromYaml }}
{{- if not .isKept }}
{{- fail (printf "changing state.kind would stop all pods at once; run `kubectl annotate %s helm.sh/resource-policy=keep`, repeat this upgrade with --wait, then run `kubectl delete %s` (see docs/guides/upgrade.md)" .arguments .arguments) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: {{ if $persistent }}StatefulSet{{ else }}Deployment{{ end }}
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
  annotations:
    # When state.kind changes, Argo CD deletes this workload only after the new one is healthy.
    argocd.argoproj.io/sync-options: PruneLast=true
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{- include "mcdns.selector" . | nindent 6 }}
  {{- if $persistent }}
  serviceName: {{ include "mcdns.fullname" . | trunc 57 }}-admin
  # Each pod answers for itself and waits for nobody.
  podManagementPolicy: Parallel
  volumeClaimTemplates:
    # The API server would add apiVersion and kind, which Argo CD reports as drift.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.state.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.state.size }}}}
  {{- else }}
  strategy:
    # A new pod answers before an old one goes.
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  {{- end }}
  template: {{- include "mcdns.pod" . | nindent 4 }}
