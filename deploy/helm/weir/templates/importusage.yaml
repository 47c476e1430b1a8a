{{- if not (include "weir.postgresSecret" .) }}
{{- $name := include "weir.name" . }}
{{- range .Values.importUsage.pods }}
{{- /* A pod that exists again has its claim back. */}}
{{- if ge (int .) (int $.Values.replicas) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-import-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  annotations:
    helm.sh/hook: post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 4 # the gateway may still be stopping
  template:
    spec:
      {{- include "weir.commonPodSpec" $ | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
        - name: import
          {{- include "weir.commonContainer" $ | nindent 10 }}
          args:
            - usage
            - import
            - /var/lib/weir
            - --admin=http://{{ $name }}-admin:8080
            {{- range $.Values.importUsage.flags }}
            - {{ quote . }}
            {{- end }}
          env:
            - {{ include "weir.tokenVariable" $ | indent 14 | trim }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/weir}
            {{- with $.Values.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-{{ . }}}
        {{- with $.Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
{{- end }}
