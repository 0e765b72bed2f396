{{- if include "mcdns.serves" . }}
{{- $service := .Values.service }}
{{- if and $service.separateTcp (ne $service.type "LoadBalancer") }}
{{- fail "only a load balancer needs two Services; set service.separateTcp to false" }}
{{- end }}
{{- if ne $service.type "ClusterIP" }}
{{- range dig "serve" "views" (list) (include "mcdns.settings" . | fromYaml) }}
{{- if and (kindIs "map" .) .clients (ne (toString $service.externalTrafficPolicy) "Local") }}
{{- fail "public clients would get the view of the nodes' addresses; set service.externalTrafficPolicy to Local" }}
{{- end }}
{{- end }}
{{- end }}
{{- $encrypted := ternary .Values.encrypted (dict) (not (empty .Values.encrypted.secretName)) }}
{{- /* Each item is the list of protocols of one Service. */}}
{{- $services := list (list "UDP" "TCP") }}
{{- if $service.separateTcp }}{{ $services = list (list "UDP") (list "TCP") }}{{ end }}
{{- range $protocols := $services }}
{{- $hasUdp := has "UDP" $protocols }}
{{- $hasTcp := has "TCP" $protocols }}
---
apiVersion: v1
kind: Service
metadata:
  {{- if $hasUdp }}
  name: {{ include "mcdns.fullname" $ }}
  {{- else }}
  name: {{ include "mcdns.fullname" $ | trunc 59 }}-tcp
  {{- end }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "mcdns.labels" $ | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- with and $hasUdp $service.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  {{- with $service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- if ne $service.type "ClusterIP" }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- if eq $service.type "LoadBalancer" }}
  {{- with $service.loadBalancerClass }}
  loadBalancerClass: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector: {{- include "mcdns.selector" $ | nindent 4 }}
  ports:
    {{- if $hasUdp }}
    - name: dns-udp
      port: 53
      protocol: UDP
      targetPort: dns-udp
      {{- if and $service.nodePorts.dnsUdp (ne $service.type "ClusterIP") }}
      nodePort: {{ $service.nodePorts.dnsUdp }}
      {{- end }}
    {{- end }}
    {{- if $hasTcp }}
    - name: dns-tcp
      port: 53
      protocol: TCP
      targetPort: dns-tcp
      {{- if and $service.nodePorts.dnsTcp (ne $service.type "ClusterIP") }}
      nodePort: {{ $service.nodePorts.dnsTcp }}
      {{- end }}
    {{- end }}
    {{- if and $hasTcp $encrypted.dot }}
    - {name: dot, port: 853, protocol: TCP, targetPort: dot}
    {{- end }}
    {{- if and $hasUdp $encrypted.doq }}
    - {name: doq, port: 853, protocol: UDP, targetPort: doq}
    {{- end }}
    {{- if and $hasTcp $encrypted.doh }}
    - {name: doh, port: 443, protocol: TCP, targetPort: doh}
    {{- end }}
{{- end }}
---
# Health and metrics, inside the cluster alone; without an address of its own, so that each pod is seen.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "mcdns.fullname" . | trunc 57 }}-admin
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labelsWith" (list . (dict "app.kubernetes.io/component" "admin")) | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "mcdns.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: {{ .Values.ports.admin }}, protocol: TCP, targetPort: admin}
{{- $probes := (include "mcdns.traffic" . | fromYaml).probes }}
{{- if $probes.tlsSecret }}
{{- with $probes.service }}
---
# Probe results for servers elsewhere. It is separate from the DNS Service so that it can be internal or filtered.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "mcdns.fullname" $ | trunc 57 }}-peers
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "mcdns.labelsWith" (list $ (dict "app.kubernetes.io/component" "peers")) | nindent 4 }}
  {{- with .annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .type }}
  {{- with $.Values.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- if eq .type "LoadBalancer" }}
  {{- with .loadBalancerClass }}
  loadBalancerClass: {{ . }}
  {{- end }}
  {{- with .loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector: {{- include "mcdns.selector" $ | nindent 4 }}
  ports:
    - {name: peers, port: {{ .port }}, protocol: TCP, targetPort: peers}
{{- end }}
{{- end }}
{{- end }}
