{{- if not .Values.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "weir.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "weir.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
  annotations:
    # The claims and the database outlive the release, and their content needs these keys.
    helm.sh/resource-policy: keep
data:
  {{- range list "admin-token" "cluster-key" "seal-key" "hash-key" }}
  {{ . }}: {{ get $kept . | default (randBytes 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
{{- if .Values.postgres.url }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "weir.postgresSecret" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
data:
  {{ .Values.postgres.key }}: {{ .Values.postgres.url | b64enc | quote }}
{{- end }}
