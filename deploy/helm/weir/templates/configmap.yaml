apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "weir.configMap" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
data:
  config.yaml: |
    {{- include "weir.config" . | nindent 4 }}
