{{- if and .Values.hostReader.create (eq .Values.hostReader.name (include "mcdns.serviceAccountName" .)) }}
{{- fail "the read-only account cannot be the ServiceAccount of the pods; set serviceAccount.name and hostReader.name to different names" }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "mcdns.serviceAccountName" . | quote }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
# Pods say themselves whether they need it.
automountServiceAccountToken: false
{{- if .Values.hostReader.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Values.hostReader.name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
# A server elsewhere reads its kubeconfig once, so the token in it must last.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Values.hostReader.name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ .Values.hostReader.name }}
type: kubernetes.io/service-account-token
{{- end }}
