# `mcdns join` and `mcdns link` read this, also where the pods have their settings in an annotation or a Secret.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "mcdns.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "mcdns.labels" . | nindent 4 }}
  {{- with (include "mcdns.site" . | fromYaml).name }}
  # `mcdns link` reads the name of the site, and the account to which it grants rights.
  annotations:
    mcdns.io/site-name: {{ . | quote }}
    {{- with $.Values.serviceAccount.name }}
    mcdns.io/service-account: {{ . | quote }}
    {{- end }}
  {{- end }}
data:
  settings.yaml: |
    {{- include "mcdns.publicSettings" . | nindent 4 }}
