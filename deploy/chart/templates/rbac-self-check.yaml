{{- if and .Values.rbac.create (include "mcdns.serves" .) (not .Values.hostOnly.enabled) }}
{{- $name := printf "%s-self-check" (include "mcdns.fullname" .) }}
# The leader compares the DNS Service with the addresses of the name servers.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [services]
    resourceNames: [{{ include "mcdns.fullname" . | quote }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "mcdns.serviceAccountName" . | quote }}, namespace: {{ .Release.Namespace }}}
{{- end }}
