{{- /* Checks against the live cluster. They all pass where `lookup` finds nothing, as in `helm template`. */ -}}

{{- /* Fails if a namespace is missing. Takes a list: the root context, the namespace, and an alternative to creating it. */ -}}
{{- define "mcdns.requireNamespace" -}}
{{- $root := first . }}
{{- $name := index . 1 | toString }}
{{- /* Helm may still create the release namespace, and a parent chart any other. */ -}}
{{- if and (ne $name $root.Release.Namespace) (not (contains "/charts/" $root.Template.BasePath)) }}
{{- if not (lookup "v1" "Namespace" "" $name) }}
{{- if lookup "v1" "Namespace" "" "kube-system" }}
{{- fail (printf "the namespace %s does not exist; run `kubectl create namespace %s`, or %s" $name $name (last .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The release's workload that a different `state.kind` created, as YAML, if it still exists. */ -}}
{{- define "mcdns.formerWorkload" -}}
{{- if and .Release.IsUpgrade (include "mcdns.serves" .) }}
{{- $kind := ternary "Deployment" "StatefulSet" (eq .Values.state.kind "persistent") }}
{{- with (lookup "apps/v1" $kind .Release.Namespace (include "mcdns.fullname" .)).metadata }}
{{- if and (eq (dig "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name) (not .deletionTimestamp) }}
arguments: {{ lower $kind }} {{ .name }} --namespace {{ .namespace }}
isKept: {{ eq (dig "annotations" "helm.sh/resource-policy" "" .) "keep" }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
