{{- if include "weir.postgresSecret" . }}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace (include "weir.name" .) }}
{{- fail "postgres: this fleet keeps its stored changes and usage on persistent volumes: install a new release with PostgreSQL, and migrate the data with weir control backup, weir control restore and weir usage import" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "weir.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  {{- if not (kindIs "invalid" .Values.replicas) }}
  replicas: {{ int .Values.replicas }}
  {{- end }}
  minReadySeconds: {{ include "weir.minReadySeconds" . }}
  strategy:
    # A new pod copies the fleet's counts before an old one stops.
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
  template: {{- include "weir.pod" . | nindent 4 }}
{{- end }}
