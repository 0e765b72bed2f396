{{- /* The values of discovery, with the defaults that `helm upgrade --reuse-values` leaves out. */ -}}
{{- define "mcdns.discovery" -}}
{{- $values := pick .Values "domain" "hostMember" "karmada" "nacos" | deepCopy }}
{{- include "mcdns.withoutEmpty" $values }}
{{- range $key := list "domain" "hostMember" "karmada" "nacos" }}{{ if not (hasKey $values $key) }}{{ $_ := set $values $key (dict) }}{{ end }}{{ end }}
{{- if not (hasKey $values.domain "reserveServiceNames") }}{{ $_ := set $values.domain "reserveServiceNames" true }}{{ end }}
{{- if ne (empty $values.domain.name) (empty $values.domain.zone) }}
{{- fail "a Domain needs a name and a zone; set domain.name and domain.zone" }}
{{- end }}
{{- if and .Values.hostOnly.enabled (or $values.domain.name $values.hostMember.name) }}
{{- fail "a host-only server creates nothing in the host; set domain and hostMember in the release of the host" }}
{{- end }}
{{- toYaml $values }}
{{- end }}

{{- /* The value `memberTokens` with its defaults, as a YAML list. No token may be valid at two API servers. */ -}}
{{- define "mcdns.memberTokens" -}}
{{- if and .Values.memberTokens .Values.hostOnly.enabled }}
{{- fail "a host-only server reads no members; set memberTokens in the release of the host" }}
{{- end }}
{{- $tokens := list }}
{{- range .Values.memberTokens }}
{{- $token := dict "name" .name "server" (lower .server) }}
{{- $_ := set $token "audience" (.audience | default (printf "https://%s" .server)) }}
{{- $_ := set $token "expirationSeconds" (.expirationSeconds | default 3600) }}
{{- if regexMatch `^https://kubernetes\.default\.svc(\.|$)` $token.audience }}
{{- fail (printf "the member %s could use its token at the host; set another audience in memberTokens" .name) }}
{{- end }}
{{- range $earlier := $tokens }}
{{- range $key := list "name" "server" "audience" }}
{{- if eq (get $earlier $key) (get $token $key) }}
{{- fail (printf "two memberTokens have the %s %s; set a different one for each member" $key (get $token $key)) }}
{{- end }}
{{- end }}
{{- if hasPrefix (printf "%s:" $earlier.server) $token.server }}
{{- fail (printf "the member %s would get the token of %s; set a port in both servers of memberTokens" $token.name $earlier.name) }}
{{- end }}
{{- end }}
{{- $tokens = append $tokens $token }}
{{- end }}
{{- toYaml $tokens }}
{{- end }}

{{- /* Adds to `sources` of the settings what the other values imply. Takes a list: the root context and `sources`. */ -}}
{{- define "mcdns.completeSources" -}}
{{- $values := include "mcdns.discovery" (first .) | fromYaml }}
{{- $sources := last . }}
{{- with $values.domain.name }}
{{- $discovery := $sources.discovery | default (dict) }}
{{- range $key, $value := dict "domain" . "from" (list "labels") }}{{ if not (hasKey $discovery $key) }}{{ $_ := set $discovery $key $value }}{{ end }}{{ end }}
{{- $_ := set $sources "discovery" $discovery }}
{{- end }}
{{- if $values.karmada.kubeconfigSecret }}
{{- $_ := set $sources "karmada" (merge ($sources.karmada | default (dict)) (dict "kubeconfig" "/etc/mcdns/karmada/kubeconfig")) }}
{{- end }}
{{- if $values.nacos.passwordSecret }}
{{- range $sources.nacos }}{{ if and .username (not .passwordFile) }}{{ $_ := set . "passwordFile" "/etc/mcdns/nacos/password" }}{{ end }}{{ end }}
{{- end }}
{{- range include "mcdns.memberTokens" (first .) | fromYamlArray }}
{{- $entry := dict "file" (printf "/etc/mcdns/member-tokens/%s" .name) "servers" (list .server) }}
{{- $_ := set $sources "tokenFiles" (append ($sources.tokenFiles | default (list)) $entry) }}
{{- end }}
{{- end }}

{{- /* The names of the enabled sources, separated by commas. Takes `sources` of the settings. */ -}}
{{- define "mcdns.sourceNames" -}}
{{- $names := dig "discovery" "from" (list) . | join "," | nospace | splitList "," | compact }}
{{- range $name := list "clusterSet" "karmada" "argocd" }}{{ if hasKey $ $name }}{{ $names = append $names $name }}{{ end }}{{ end }}
{{- join "," $names }}
{{- end }}

{{- /*
The rules that some sources need. Takes a list: the root context, `host` or `member`, and keys of files/rights.yaml.
*/ -}}
{{- define "mcdns.rules" -}}
{{- $rights := (first .).Files.Get "files/rights.yaml" | fromYaml }}
{{- $place := index . 1 }}
{{- $groups := dict }}
{{- range $name := last . }}
{{- range $group, $resources := dig $name $place (dict) $rights }}
{{- $_ := set $groups $group (concat (get $groups $group | default (list)) $resources | uniq | sortAlpha) }}
{{- end }}
{{- end }}
{{- range $group, $resources := $groups }}
  - apiGroups: [{{ $group | quote }}]
    resources: {{ toJson $resources }}
    verbs: [get, list, watch]
{{- end }}
{{- end }}

{{- /* A role of the pods and its binding. Takes root, suffix, rules and, for a Role, namespace. */ -}}
{{- define "mcdns.role" -}}
{{- $kind := ternary "ClusterRole" "Role" (empty .namespace) }}
{{- $name := printf "%s-%s" (include "mcdns.clusterName" .root) .suffix }}
{{- range $isBinding := list false true }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}{{ if $isBinding }}Binding{{ end }}
metadata:
  name: {{ $name }}
  {{- with $.namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels: {{- include "mcdns.labels" $.root | nindent 4 }}
{{- if $isBinding }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "mcdns.serviceAccountName" $.root | quote }}, namespace: {{ $.root.Release.Namespace }}}
{{- else }}
rules: {{- $.rules }}
{{- end }}
{{- end }}
{{- end }}
