{{- $name := include "mcdns.clusterName" . }}
{{- $writes := not .Values.hostOnly.enabled }}
{{- $serves := include "mcdns.serves" . }}
{{- /* As they are in force: `settings` wins over the chart's own values. */ -}}
{{- $settings := include "mcdns.settings" . | fromYaml }}
{{- $own := "multiclusterdns.kubefed.io" }}
{{- $external := "externaldns.k8s.io" }}
{{- $groups := dig "dnsEndpoints" "groups" (list $own) $settings }}
{{- $system := dig "sources" "kubernetes" "systemNamespace" .Values.systemNamespace $settings }}
{{- $lease := dig "sources" "kubernetes" "lease" "name" "mcdns" $settings }}
{{- $report := ne (dig "enabled" true (.Values.report | default dict) | toString) "false" }}
{{- if and .Values.rbac.create (include "mcdns.inHost" .) }}
{{- $zones := include "mcdns.zoneObjects" $settings | fromYaml }}
{{- if $writes }}
# What the host has in every namespace: records and what is made of them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  - apiGroups: [multiclusterdns.kubefed.io]
    resources: [domains, servicednsrecords, ingressdnsrecords, dnsendpoints]
    verbs: [get, list, watch]
  {{- if $serves }}
  - apiGroups: [multiclusterdns.kubefed.io]
    resources: [domains/status, servicednsrecords/status, ingressdnsrecords/status]
    verbs: [get, patch]
  {{- end }}
  # Server-side apply creates and patches. Orphans are deleted; nothing but DNSEndpoints is. The first group also keeps
  # what external-dns publishes into mcdns.
  - apiGroups: {{ toJson (uniq (prepend $groups $own)) }}
    resources: [dnsendpoints]
    verbs: [get, list, watch{{ if $serves }}, create, patch, delete{{ end }}]
  {{- if not (has $external $groups) }}
  # What was made there while the settings named this group goes when they do not any more.
  - apiGroups: [{{ $external }}]
    resources: [dnsendpoints]
    verbs: [get, list, watch{{ if $serves }}{{ if not $groups }}, patch{{ end }}, delete{{ end }}]
  {{- end }}
  - apiGroups: [types.kubefed.io]
    resources: [federatedservices, federatedingresses]
    verbs: [get, list, watch]
  - apiGroups: [core.kubefed.io]
    resources: [federatedservicestatuses]
    verbs: [get, list, watch]
  - apiGroups: [mcdns.io]
    resources: [trafficpolicies, drains]
    verbs: [get, list, watch]
  {{- include "mcdns.crdRule" . }}
  {{- if $serves }}
  - apiGroups: [mcdns.io]
    resources: [trafficpolicies/status]
    verbs: [get, update]
  {{- end }}
  # Events stand in the namespace of the object that they are about.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  {{- if $serves }}
  # The admin port authenticates and authorizes bearer tokens through the API server.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "mcdns.serviceAccountName" . | quote }}, namespace: {{ .Release.Namespace }}}
---
# What the system namespace has alone: members, their Secrets, Domains, the Lease.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ $system }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  {{- if $serves }}
  # Annotations of Domains carry the published serial.
  - apiGroups: [multiclusterdns.kubefed.io]
    resources: [domains]
    verbs: [get, patch]
  {{- end }}
  - apiGroups: [core.kubefed.io]
    resources: [kubefedclusters]
    verbs: [get, list, watch]
  - apiGroups: [core.kubefed.io]
    resources: [kubefedclusters/status]
    verbs: [get, patch]
  {{- if $serves }}
  - apiGroups: [mcdns.io]
    resources: [drains/status]
    verbs: [get, update]
  {{- end }}
  # `mcdns link` grants the other rights of a linked site.
  - apiGroups: [mcdns.io]
    resources: [sites]
    verbs: [get, list, watch]
  {{- if $report }}
  # The leader reports what it has read in the members, and every replica reads that.
  - apiGroups: [mcdns.io]
    resources: [sitereports]
    verbs: [list, watch, create, update]
  {{- end }}
  # Tokens of members are renewed in their Secrets.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch, patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $lease | quote }}]
    verbs: [get, update]
  # Replicas share held deletions through one ConfigMap.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ printf "%s-holds" $lease | quote }}]
    verbs: [list, watch, update]
  {{- if or $zones.configmaps $zones.secrets }}
  # One ConfigMap notes which zones have dynamic records or keys, so that a new replica notices their loss.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ printf "%s-zones" $lease | quote }}]
    verbs: [list, update]
  {{- else if include "mcdns.serves" . }}
  # This ConfigMap shows whether the settings omit a zone that was signed before.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ printf "%s-zones" $lease | quote }}]
    verbs: [list]
  {{- end }}
  {{- with $zones.configmaps }}
  # Each zone that accepts updates keeps its dynamic records in a ConfigMap.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: {{ toJson . }}
    verbs: [list, watch, update]
  {{- end }}
  {{- with $zones.secrets }}
  # Each signed zone keeps its keys in a Secret. Kubernetes cannot limit `create` to names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ toJson . }}
    verbs: [list, watch, update]
  {{- end }}
  {{- if and $serves (include "mcdns.admin" . | fromYaml).hostActions }}
  # A cordon or drain from the console or API is written to the host, so that all replicas follow it.
  - apiGroups: [core.kubefed.io]
    resources: [kubefedclusters]
    verbs: [patch]
  - apiGroups: [mcdns.io]
    resources: [drains]
    verbs: [create, update, delete]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ $system }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "mcdns.fullname" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "mcdns.serviceAccountName" . | quote }}, namespace: {{ .Release.Namespace }}}
{{- end }}
{{- if or .Values.hostOnly.enabled .Values.hostReader.create }}
{{- if $writes }}
---
{{- end }}
# What a server needs that computes from the status of records and the SiteReports.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-reader
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  - apiGroups: [multiclusterdns.kubefed.io]
    resources: [domains, servicednsrecords, ingressdnsrecords, dnsendpoints]
    verbs: [get, list, watch]
  {{- with without (concat $groups (dig "dnsEndpoints" "read" list $settings) | uniq) $own }}
  - apiGroups: {{ toJson . }}
    resources: [dnsendpoints]
    verbs: [get, list, watch]
  {{- end }}
  - apiGroups: [core.kubefed.io]
    resources: [kubefedclusters]
    verbs: [get, list, watch]
  - apiGroups: [types.kubefed.io]
    resources: [federatedservices, federatedingresses]
    verbs: [get, list, watch]
  - apiGroups: [mcdns.io]
    resources: [trafficpolicies, drains, sites{{ if $report }}, sitereports{{ end }}]
    verbs: [get, list, watch]
  {{- include "mcdns.crdRule" . }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [mcdns-heartbeat]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ printf "%s-holds" $lease | quote }}]
    verbs: [list, watch]
  # The admin port authenticates and authorizes bearer tokens through the API server.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-reader
  labels: {{- include "mcdns.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}-reader}
subjects: {{- include "mcdns.readers" . }}
{{- if or $zones.configmaps $zones.secrets }}
---
# A host-only server reads dynamic records, and signs with the private keys of the zones.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-reader
  namespace: {{ $system }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ printf "%s-zones" $lease | quote }}]
    verbs: [list]
  {{- range $resource, $names := $zones }}
  {{- if $names }}
  - apiGroups: [""]
    resources: [{{ $resource }}]
    resourceNames: {{ toJson $names }}
    verbs: [list, watch]
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-reader
  namespace: {{ $system }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-reader}
subjects: {{- include "mcdns.readers" . }}
{{- end }}
{{- end }}
{{- end }}
