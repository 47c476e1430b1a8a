{{- if not (include "weir.postgresSecret" .) }}
{{- if lookup "apps/v1" "Deployment" .Release.Namespace (include "weir.name" .) }}
{{- fail "postgres: this fleet keeps its stored changes and usage in PostgreSQL: set postgres.url or postgres.existingSecret again" }}
{{- end }}
{{- $replicas := required "replicas: a value is required, because autoscaling needs PostgreSQL" .Values.replicas | int }}
{{- if and (gt $replicas 0) (lt $replicas (int .Values.raft.members)) }}
{{- fail (printf "replicas: %d pods are too few for %v Raft members: lower raft.members first, in a separate upgrade" $replicas .Values.raft.members) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "weir.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  replicas: {{ $replicas }}
  serviceName: {{ include "weir.name" . }}-peers
  # A new fleet may be unready until its Raft members have met, so no pod can wait for another. Updates still go one by one.
  podManagementPolicy: Parallel
  minReadySeconds: {{ include "weir.minReadySeconds" . }}
  selector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
  template: {{- include "weir.pod" . | nindent 4 }}
  # A claim outlives its pod, because it holds that gateway's usage.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.persistence.size }}}
{{- end }}
