{{- if include "mcdns.serves" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  {{- with .Values.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- if ne .Values.service.type "ClusterIP" }}
  {{- range dig "serve" "views" (list) (include "mcdns.settings" . | fromYaml) }}
  {{- if and (kindIs "map" .) .clients (ne (toString $.Values.service.externalTrafficPolicy) "Local") }}
  {{- fail "public clients would get the view of the nodes' addresses; set service.externalTrafficPolicy to Local" }}
  {{- end }}
  {{- end }}
  externalTrafficPolicy: {{ .Values.service.externalTrafficPolicy }}
  {{- end }}
  {{- if eq .Values.service.type "LoadBalancer" }}
  {{- with .Values.service.loadBalancerClass }}
  loadBalancerClass: {{ . }}
  {{- end }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector: {{- include "mcdns.selector" . | nindent 4 }}
  ports:
    - name: dns-udp
      port: 53
      protocol: UDP
      targetPort: dns-udp
      {{- if and .Values.service.nodePorts.dnsUdp (ne .Values.service.type "ClusterIP") }}
      nodePort: {{ .Values.service.nodePorts.dnsUdp }}
      {{- end }}
    - name: dns-tcp
      port: 53
      protocol: TCP
      targetPort: dns-tcp
      {{- if and .Values.service.nodePorts.dnsTcp (ne .Values.service.type "ClusterIP") }}
      nodePort: {{ .Values.service.nodePorts.dnsTcp }}
      {{- end }}
    {{- if .Values.encrypted.secretName }}
    {{- if .Values.encrypted.dot }}
    - {name: dot, port: 853, protocol: TCP, targetPort: dot}
    {{- end }}
    {{- if .Values.encrypted.doq }}
    - {name: doq, port: 853, protocol: UDP, targetPort: doq}
    {{- end }}
    {{- if .Values.encrypted.doh }}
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
