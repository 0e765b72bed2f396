{{- if and .Values.rbac.create (include "mcdns.serves" .) (not .Values.hostOnly.enabled) }}
# What an application team needs in its namespace. Grant it with a RoleBinding; see docs/guides/teams.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "mcdns.clusterName" . }}-team
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  - apiGroups: [mcdns.io]
    resources: [trafficpolicies]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [get, list, watch]
{{- end }}
