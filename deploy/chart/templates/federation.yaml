{{- $values := include "mcdns.discovery" . | fromYaml }}
{{- $system := (include "mcdns.settings" . | fromYaml).sources.kubernetes.systemNamespace }}
{{- if or (and .Values.rbac.create (include "mcdns.inHost" .)) $values.domain.name $values.hostMember.name }}
{{- include "mcdns.requireNamespace" (list . $system (printf "set systemNamespace=%s" .Release.Namespace)) }}
{{- end }}
{{- if $values.domain.name }}
---
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: Domain
metadata:
  name: {{ $values.domain.name | quote }}
  namespace: {{ $system }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
  annotations:
    # The Domain holds the zone's serial, and records and other releases may depend on it.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
    {{- if not (include "mcdns.serves" .) }}
    # An agent writes no status, so the health check for Argo CD must not wait for one.
    mcdns.io/site-role: agent
    {{- end }}
domain: {{ $values.domain.zone | quote }}
{{- range $key, $value := omit $values.domain "name" "zone" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
{{- with $values.hostMember.name }}
---
apiVersion: core.kubefed.io/v1beta1
kind: KubeFedCluster
metadata:
  name: {{ . | quote }}
  namespace: {{ $system }}
  labels: {{- include "mcdns.labels" $ | nindent 4 }}
  annotations:
    # mcdns reads this member with its client of the host.
    mcdns.io/in-cluster: "true"
    {{- if $.Values.hostMember.events }}
    mcdns.io/events: "true"
    {{- end }}
    {{- with $.Values.hostMember.check }}
    mcdns.io/check: {{ . | quote }}
    {{- end }}
    # Otherwise the pods would withdraw its addresses while the release is uninstalled.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  apiEndpoint: https://kubernetes.default.svc
  # The CRD requires a name. No such Secret exists.
  secretRef: {name: in-cluster}
{{- end }}
