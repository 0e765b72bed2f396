{{- if include "mcdns.serves" . }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labelsWith" (list . .Values.serviceMonitor.labels) | nindent 4 }}
spec:
  endpoints:
    - {port: admin, path: /metrics, interval: {{ .Values.serviceMonitor.interval }}}
  selector:
    matchLabels:
      {{- include "mcdns.selector" . | nindent 6 }}
      app.kubernetes.io/component: admin
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labelsWith" (list . .Values.prometheusRule.labels) | nindent 4 }}
spec:
  {{- $page := "docs/guides/alerts.md" }}
  {{- $rules := .Files.Get "files/alerts.yaml" | replace $page (.Values.prometheusRule.runbookUrl | default $page) }}
  {{- /*
  Without matchers, another release would silence McdnsAbsent, and the alert would have no namespace to be routed by.
  The labels of the pods' metrics are known only if the chart's ServiceMonitor scrapes them.
  */}}
  {{- if .Values.serviceMonitor.enabled }}
  {{- $job := printf "%s-admin" (include "mcdns.fullname" . | trunc 57) }}
  {{- $rules = replace "absent(mcdns_zones)" (printf "absent(mcdns_zones{job='%s',namespace='%s'})" $job .Release.Namespace) $rules }}
  {{- end }}
  {{- nindent 2 $rules }}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "mcdns.fullname" . | trunc 53 }}-dashboard
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labelsWith" (list . .Values.dashboard.labels) | nindent 4 }}
data:
  mcdns.json: |
    {{- .Files.Get "files/mcdns.json" | nindent 4 }}
{{- end }}
{{- end }}
