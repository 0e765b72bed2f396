{{- if and .Values.rbac.create .Values.rbac.viewers (include "mcdns.inHost" .) (include "mcdns.serves" .) }}
{{- $name := printf "%s-viewer" (include "mcdns.clusterName" .) }}
{{- $lease := dig "sources" "kubernetes" "lease" "name" "mcdns" (include "mcdns.settings" . | fromYaml) }}
# What people need for `mcdns status`, `explain` and `dashboard`. It reads no Secret and changes nothing.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  - apiGroups: [multiclusterdns.kubefed.io, externaldns.k8s.io, core.kubefed.io, types.kubefed.io, mcdns.io]
    resources: [domains, servicednsrecords, ingressdnsrecords, dnsendpoints, kubefedclusters, federatedservices,
      federatedingresses, trafficpolicies, drains, sites, sitereports]
    verbs: [get, list]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $lease | quote }}, mcdns-heartbeat]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  - apiGroups: ["", apps]
    resources: [pods, deployments, statefulsets]
    verbs: [list]
  # This allows only GET requests. A port forward would count as loopback, and so allow every action.
  - apiGroups: [""]
    resources: [pods/proxy]
    verbs: [get]
{{- range $kind := list "ClusterRole" "Role" }}
---
# Without the chart's labels: `mcdns join` reads settings in the namespaces of the subjects of labelled bindings.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $name }}
  {{- if eq $kind "Role" }}
  namespace: {{ $.Release.Namespace }}
  {{- end }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $name }}}
subjects: {{- toYaml $.Values.rbac.viewers | nindent 2 }}
{{- end }}
{{- end }}
