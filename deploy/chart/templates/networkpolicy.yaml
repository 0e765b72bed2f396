{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "mcdns.selector" . | nindent 6 }}
  policyTypes:
    - Ingress
    {{- if .Values.networkPolicy.egress }}
    - Egress
    {{- end }}
  {{- if include "mcdns.serves" . }}
  ingress:
    - ports:
        - {port: dns-udp, protocol: UDP}
        - {port: dns-tcp, protocol: TCP}
        {{- if .Values.encrypted.secretName }}
        {{- if .Values.encrypted.dot }}
        - {port: dot, protocol: TCP}
        {{- end }}
        {{- if .Values.encrypted.doq }}
        - {port: doq, protocol: UDP}
        {{- end }}
        {{- if .Values.encrypted.doh }}
        - {port: doh, protocol: TCP}
        {{- end }}
        {{- end }}
        {{- if (include "mcdns.traffic" . | fromYaml).probes.tlsSecret }}
        - {port: peers, protocol: TCP}
        {{- end }}
    {{- with .Values.networkPolicy.adminFrom }}
    - ports:
        - {port: admin, protocol: TCP}
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
  {{- end }}
  {{- with .Values.networkPolicy.egress }}
  egress: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
