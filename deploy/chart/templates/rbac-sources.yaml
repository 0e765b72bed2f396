{{- /* The rights of the enabled sources. Without any, this file renders nothing. */ -}}
{{- if and .Values.rbac.create (not .Values.hostOnly.enabled) }}
{{- $sources := (include "mcdns.settings" . | fromYaml).sources }}
{{- $names := include "mcdns.sourceNames" $sources | splitList "," }}
{{- $karmada := $sources.karmada | default (dict) }}
{{- $members := ternary (default "auto" $karmada.members) "none" (and (has "karmada" $names) (not $karmada.kubeconfig)) }}

{{- /* Secrets are read in one namespace only, and another Karmada API server grants its own rights. */ -}}
{{- $inHost := without $names "argocd" (ternary "" "karmada" (empty $karmada.kubeconfig)) }}
{{- $rules := include "mcdns.rules" (list . "host" $inHost) }}
{{- if has $members (list "auto" "proxy") }}
{{- $rules = print $rules "\n  - {apiGroups: [cluster.karmada.io], resources: [clusters/proxy], verbs: [get]}" }}
{{- end }}
{{- with $rules }}
{{- include "mcdns.role" (dict "root" $ "suffix" "sources" "rules" .) }}
{{- end }}

{{- if has $members (list "auto" "direct") }}
{{- include "mcdns.requireNamespace" (list . "karmada-cluster" "set karmada.kubeconfigSecret if Karmada has its own API server") }}
{{- $rules := "\n  - {apiGroups: [\"\"], resources: [secrets], verbs: [get]}" }}
{{- include "mcdns.role" (dict "root" . "suffix" "karmada" "namespace" "karmada-cluster" "rules" $rules) }}
{{- end }}

{{- if has "argocd" $names }}
{{- $namespace := dig "argocd" "namespace" "argocd" $sources }}
{{- include "mcdns.requireNamespace" (list . $namespace "set settings.sources.argocd.namespace") }}
{{- $rules := include "mcdns.rules" (list . "host" (list "argocd")) }}
{{- include "mcdns.role" (dict "root" . "suffix" "argocd" "namespace" $namespace "rules" $rules) }}
{{- end }}

{{- /* What `mcdns join` grants in a member. */ -}}
{{- if (include "mcdns.discovery" . | fromYaml).hostMember.name }}
{{- $rules := include "mcdns.rules" (list . "member" (append $names "always")) }}
{{- $rules = print $rules "\n  - {nonResourceURLs: [/readyz, /healthz], verbs: [get]}" }}
{{- if or (has "argocd" $names) (include "mcdns.site" . | fromYaml) }}
{{- $rules = print $rules "\n  - {apiGroups: [\"\"], resources: [namespaces], resourceNames: [kube-system], verbs: [get]}" }}
{{- end }}
{{- include "mcdns.role" (dict "root" . "suffix" "host-member" "rules" $rules) }}
{{- end }}
{{- end }}
