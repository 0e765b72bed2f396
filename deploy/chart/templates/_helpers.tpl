{{- define "mcdns.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "mcdns.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 63 | trimSuffix "-" }}
{{- else if contains (include "mcdns.name" .) .Release.Name }}
{{- .Release.Name | trunc 63 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "mcdns.name" .) | trunc 63 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- /* Name of cluster-scoped objects. Releases in different namespaces must not collide. */ -}}
{{- define "mcdns.clusterName" -}}
{{- if eq .Release.Namespace "kube-federation-system" }}
{{- include "mcdns.fullname" . }}
{{- else }}
{{- printf "%s-%s" .Release.Namespace (include "mcdns.fullname" .) | trunc 63 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "mcdns.selector" -}}
app.kubernetes.io/name: {{ include "mcdns.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "mcdns.standardLabels" -}}
{{ include "mcdns.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: mcdns
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- /* Flux appends the commit to the version. In the label of the pods, each commit would replace them. */}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name (.Chart.Version | splitList "+" | first) }}
{{- end }}

{{- /*
Labels of one object. Takes a list: the root context and the object's own labels. On a key collision the standard labels
override commonLabels, so that selectors keep matching, and the object's own labels override both.
*/ -}}
{{- define "mcdns.labelsWith" -}}
{{- $root := first . }}
{{- $labels := dict }}
{{- range list $root.Values.commonLabels (include "mcdns.standardLabels" $root | fromYaml) (last .) }}
{{- range $key, $value := default (dict) . }}{{ $_ := set $labels $key $value }}{{ end }}
{{- end }}
{{- toYaml $labels }}
{{- end }}

{{- define "mcdns.labels" -}}
{{- include "mcdns.labelsWith" (list . (dict)) }}
{{- end }}

{{- define "mcdns.serviceAccountName" -}}
{{- default (include "mcdns.fullname" .) .Values.serviceAccount.name }}
{{- end }}

{{- define "mcdns.image" -}}
{{- if .Values.image.digest }}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest }}
{{- else }}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) }}
{{- end }}
{{- end }}

{{- /* True if the pods run in the host cluster and use their own ServiceAccount. */ -}}
{{- define "mcdns.inHost" -}}
{{- if not (and .Values.hostOnly.enabled .Values.hostOnly.kubeconfigSecret) }}true{{- end }}
{{- end }}

{{- /* An address with its port; IPv6 in brackets. */ -}}
{{- define "mcdns.listener" -}}
{{- if contains ":" .address }}{{ printf "[%s]:%v" .address .port }}{{ else }}{{ printf "%s:%v" .address .port }}{{ end }}
{{- end }}

{{- /* Removes null values recursively, such as a section whose lines are all commented out. */ -}}
{{- define "mcdns.withoutEmpty" -}}
{{- range $key, $value := . }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $ $key }}
{{- else if kindIs "map" $value }}{{ include "mcdns.withoutEmpty" $value }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The values of traffic management, with the defaults that `helm upgrade --reuse-values` leaves out. */ -}}
{{- define "mcdns.traffic" -}}
{{- $values := dict "clients" .Values.clients "probes" .Values.probes "port" .Values.ports.peers | deepCopy }}
{{- include "mcdns.withoutEmpty" $values }}
{{- $clients := dict "geoip" (dict "file" "GeoLite2-City.mmdb") }}
{{- $probes := dict "service" (dict "type" "LoadBalancer" "port" 8443) }}
{{- toYaml (mergeOverwrite (dict "clients" $clients "probes" $probes "port" 8444) $values) }}
{{- end }}

{{- /* The values of the admin port, with the defaults that `helm upgrade --reuse-values` leaves out. */ -}}
{{- define "mcdns.admin" -}}
{{- $values := dict "authenticate" "" "trustLoopback" true "tlsSecret" "" "hostActions" true }}
{{- range $key, $value := .Values.admin }}{{ if not (kindIs "invalid" $value) }}{{ $_ := set $values $key $value }}{{ end }}{{ end }}
{{- toYaml $values }}
{{- end }}

{{- /* The settings file: values derived by the chart, overridden by `settings`. */ -}}
{{- define "mcdns.settings" -}}
{{- $values := .Values }}
{{- $own := $values.settings | default dict | deepCopy }}
{{- include "mcdns.withoutEmpty" $own }}
{{- range $part := list "publish" "serve" "sources" }}
{{- if hasKey $values $part }}
{{- fail (printf "%s is a setting, not a value of the chart; set settings.%s" $part $part) }}
{{- end }}
{{- end }}
{{- range $part, $why := dict "serve" "listenAddresses and ports" "admin" "ports.admin" "probes" "probes.tlsSecret and ports.peers" }}
{{- if dig $part "listen" "" $own }}
{{- fail (printf "settings.%s.listen would not match the Service and probes; set %s" $part $why) }}
{{- end }}
{{- end }}
{{- $ports := $values.ports }}
{{- $encrypted := list }}
{{- with $values.encrypted }}
{{- if and .secretName .dot }}{{ $encrypted = append $encrypted (dict "port" $ports.tls "transport" "dot") }}{{ end }}
{{- if and .secretName .doq }}{{ $encrypted = append $encrypted (dict "port" $ports.quic "transport" "doq") }}{{ end }}
{{- if and .secretName .doh }}{{ $encrypted = append $encrypted (dict "port" $ports.https "transport" "doh") }}{{ end }}
{{- end }}
{{- $tls := dict "certificate" "/etc/mcdns/tls/tls.crt" "key" "/etc/mcdns/tls/tls.key" }}
{{- $listen := list }}
{{- range $address := .Values.listenAddresses }}
{{- $listen = append $listen (dict "address" (include "mcdns.listener" (dict "address" $address "port" $ports.dns)) "transports" (list "udp" "tcp")) }}
{{- range $encrypted }}
{{- $listen = append $listen (merge (dict "address" (include "mcdns.listener" (dict "address" $address "port" .port)) "transports" (list .transport)) $tls) }}
{{- end }}
{{- end }}
{{- $serve := dict "listen" $listen }}
{{- with .Values.advertise }}{{ $_ := set $serve "advertise" . }}{{ end }}
{{- $kubernetes := dict "systemNamespace" .Values.systemNamespace }}
{{- if not (include "mcdns.inHost" .) }}{{ $_ := set $kubernetes "kubeconfig" "/etc/mcdns/host/kubeconfig" }}{{ end }}
{{- /* "::" takes IPv4 as well, and the kubelet probes the first address of the pod, whichever family that has. */ -}}
{{- $address := ternary "::" (first .Values.listenAddresses) (has "::" .Values.listenAddresses) }}
{{- $admin := dict "listen" (include "mcdns.listener" (dict "address" $address "port" .Values.ports.admin)) }}
{{- with include "mcdns.admin" . | fromYaml }}
{{- /* Commands send no token. They arrive from loopback, or those of viewers through the API server's proxy. */ -}}
{{- $trustsLoopback := has (dig "admin" "trustLoopback" .trustLoopback $own | toString | lower) (list "true" "on" "yes" "y") }}
{{- $authenticate := .authenticate | default (ternary "all" "actions" (and $trustsLoopback (empty $values.rbac.viewers))) }}
{{- /* The program's defaults are left out, so that an older image accepts the file. */ -}}
{{- if ne $authenticate "actions" }}{{ $_ := set $admin "authenticate" $authenticate }}{{ end }}
{{- if not .trustLoopback }}{{ $_ := set $admin "trustLoopback" false }}{{ end }}
{{- if .tlsSecret }}{{ $_ := merge $admin (dict "certificate" "/etc/mcdns/admin-tls/tls.crt" "key" "/etc/mcdns/admin-tls/tls.key") }}{{ end }}
{{- end }}
{{- $settings := dict "version" 1 "stateDir" "/var/lib/mcdns" "sources" (dict "kubernetes" $kubernetes) "serve" $serve "admin" $admin "log" .Values.log }}
{{- if not .Values.hostOnly.enabled }}{{ $_ := set $settings "dnsEndpoints" (dict "groups" (dig "groups" (list "multiclusterdns.kubefed.io") .Values.dnsEndpoints)) }}{{ end }}
{{- $traffic := include "mcdns.traffic" . | fromYaml }}
{{- $clients := dict }}
{{- range $key, $value := pick $traffic.clients "networks" "regions" }}{{ if $value }}{{ $_ := set $clients $key $value }}{{ end }}{{ end }}
{{- with $traffic.clients.geoip }}{{ if .volume }}{{ $_ := set $clients "geoipDatabase" (printf "/etc/mcdns/geoip/%s" .file) }}{{ end }}{{ end }}
{{- with $clients }}{{ $_ := set $settings "clients" . }}{{ end }}
{{- $probes := dict }}
{{- with $traffic.probes }}
{{- range $key, $value := pick . "allowedNetworks" "allowedPorts" "vantagePoint" "peers" }}{{ if $value }}{{ $_ := set $probes $key $value }}{{ end }}{{ end }}
{{- if .tokenSecret }}{{ $_ := set $probes "tokenFile" "/etc/mcdns/peer-token/token" }}{{ end }}
{{- if .caSecret }}{{ $_ := set $probes "ca" "/etc/mcdns/peer-ca/ca.crt" }}{{ end }}
{{- if .tlsSecret }}
{{- $_ := set $probes "listen" (include "mcdns.listener" (dict "address" $address "port" $traffic.port)) }}
{{- $_ := merge $probes (dict "certificate" "/etc/mcdns/peer-tls/tls.crt" "key" "/etc/mcdns/peer-tls/tls.key") }}
{{- end }}
{{- end }}
{{- with $probes }}{{ $_ := set $settings "probes" . }}{{ end }}
{{- $settings = mergeOverwrite $settings $own }}
{{- /* Older images refuse `site`, so a name alone goes into a variable that they ignore. */ -}}
{{- $site := include "mcdns.site" . | fromYaml }}
{{- if or $site.join $site.role $site.copies }}{{ $_ := set $settings "site" $site }}{{ end }}
{{- if not (include "mcdns.serves" .) }}{{ $settings = omit $settings "serve" "admin" "publish" "webhook" "probes" "clients" }}{{ end }}
{{- include "mcdns.completeSources" (list . $settings.sources) }}
{{- with $settings.probes }}
{{- if and (or .peers .listen) (not (and .vantagePoint .tokenFile)) }}
{{- fail "peers need a name for this release and a shared token; set probes.vantagePoint and probes.tokenSecret" }}
{{- end }}
{{- end }}
{{- toYaml $settings }}
{{- end }}

{{- /*
The settings file without TSIG and cookie secrets, and without the credentials and queries of URLs. It equals
mcdns.settings if that has none. A server refuses the placeholder as a secret.
*/ -}}
{{- define "mcdns.publicSettings" -}}
{{- $settings := include "mcdns.settings" . }}
{{- /* In JSON, a string has only one form. */ -}}
{{- $json := fromYaml $settings | toJson }}
{{- $character := `(?:\\.|[^"\\])` }}
{{- $public := regexReplaceAll (printf `"(secret|otherSecret)":(?:"%s*"|[^",{}\[]+)` $character) $json `"${1}":"(hidden)"` }}
{{- $public = regexReplaceAll (printf `://%s*@` $character) $public "://(hidden)@" }}
{{- $public = regexReplaceAll (printf `(://%s*?[?])%s*` $character $character) $public "${1}(hidden)" }}
{{- if eq $public $json }}{{ $settings }}{{ else }}{{ fromJson $public | toYaml }}{{ end }}
{{- end }}

{{- /* The name of the Secret with the whole settings file; empty if the settings contain no secret. */ -}}
{{- define "mcdns.settingsSecret" -}}
{{- if ne (include "mcdns.publicSettings" .) (include "mcdns.settings" .) }}{{ include "mcdns.fullname" . }}-settings{{ end }}
{{- end }}

{{- /*
The names of the ConfigMaps with dynamic records and of the Secrets with DNSSEC keys, by resource. They must match
`object_name` in src/dynamic-zones/store.rs. Takes the settings.
*/ -}}
{{- define "mcdns.zoneObjects" -}}
{{- $lease := dig "sources" "kubernetes" "lease" "name" "mcdns" . }}
{{- $records := list }}
{{- $keys := list }}
{{- range dig "serve" "zones" (list) . | compact }}
{{- $signed := has (toString (.dnssec | default (dict)).enabled | lower) (list "true" "on" "yes" "y") }}
{{- if or .update $signed }}
{{- $apex := .apex | default "" | toString | trim | lower | trimSuffix "." }}
{{- if not (regexMatch "^[a-z0-9._/-]+$" $apex) }}
{{- fail (printf "the roles cannot name the objects of the zone %q; set its apex in punycode and without escapes" $apex) }}
{{- end }}
{{- $apex = $apex | replace "_" "x5f" | replace "/" "x2f" }}
{{- if .update }}{{ $records = append $records (printf "%s-records-%s" $lease $apex) }}{{ end }}
{{- if $signed }}{{ $keys = append $keys (printf "%s-dnssec-%s" $lease $apex) }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml (dict "configmaps" $records "secrets" $keys) }}
{{- end }}

{{- /* The subjects of the read-only roles. */ -}}
{{- define "mcdns.readers" }}
  {{- if .Values.hostOnly.enabled }}
  - {kind: ServiceAccount, name: {{ include "mcdns.serviceAccountName" . | quote }}, namespace: {{ .Release.Namespace }}}
  {{- end }}
  {{- if .Values.hostReader.create }}
  - {kind: ServiceAccount, name: {{ .Values.hostReader.name }}, namespace: {{ .Release.Namespace }}}
  {{- end }}
{{- end }}

{{/* The RBAC rule for the CRDs of the host's kinds. */}}
{{- define "mcdns.crdRule" }}
  # The deletion guard holds objects that vanish with their CRD.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get]
{{- end }}
