{{- with include "mcdns.settingsSecret" . }}
# The settings contain a secret, and Kubernetes' role `view` can read ConfigMaps and annotations.
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "mcdns.labels" $ | nindent 4 }}
data:
  settings.yaml: {{ printf "%s\n" (include "mcdns.settings" $) | b64enc }}
{{- end }}
