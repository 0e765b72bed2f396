apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
  {{- if and .Values.serviceAccount.name (include "mcdns.site" . | fromYaml) }}
  annotations:
    # `mcdns link` grants the rights of a linked site to this account.
    mcdns.io/service-account: {{ .Values.serviceAccount.name | quote }}
  {{- end }}
data:
  settings.yaml: |
    {{- include "mcdns.settings" . | nindent 4 }}
