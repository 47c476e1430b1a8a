{{/* The pod template of the StatefulSet and of the Deployment. */}}
{{- define "weir.pod" -}}
{{- $postgres := include "weir.postgresSecret" . -}}
metadata:
  labels:
    {{- include "weir.labels" . | nindent 4 }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations: {{- toYaml .Values.podAnnotations | nindent 4 }}
spec:
  {{- include "weir.commonPodSpec" . | nindent 2 }}
  automountServiceAccountToken: {{ ne (include "weir.discoveredNamespaces" .) "" }}
  # A gateway ends within a second of its timeout.
  terminationGracePeriodSeconds: {{ add .Values.shutdown.delaySeconds (include "weir.shutdownSeconds" .) 5 }}
  affinity: {{- toYaml .Values.affinity | nindent 4 }}
  topologySpreadConstraints:
    {{- with .Values.topologySpreadConstraints }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
    - topologyKey: {{ . }}
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "weir.selector" $ | nindent 10 }}
    {{- end }}
    {{- end }}
  containers:
    - name: weir
      {{- include "weir.commonContainer" . | nindent 6 }}
      args: [run, -c, /etc/weir/config.yaml]
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        - {{ include "weir.tokenVariable" . | indent 10 | trim }}
        {{- with .Values.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        {{- range include "weir.ports" . | fromYamlArray }}
        - {containerPort: {{ .port }}, protocol: TCP} # HTTP/3 needs no entry, and Helm 3 would confuse the two
        {{- end }}
        - {name: admin, containerPort: 8080, protocol: TCP}
        - {name: metrics, containerPort: 8081, protocol: TCP}
        - {name: cluster, containerPort: 7946, protocol: TCP}
        - {name: cluster-udp, containerPort: 7946, protocol: UDP}
      # A start may take a minute to read the quotas, and another to copy the fleet's counts.
      startupProbe:
        httpGet: {path: /livez, port: metrics}
        periodSeconds: 1
        failureThreshold: 180
      readinessProbe:
        httpGet: {path: /readyz, port: metrics}
        periodSeconds: 2
        timeoutSeconds: 3
      livenessProbe:
        httpGet: {path: /livez, port: metrics}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      volumeMounts:
        - {name: config, mountPath: /etc/weir, readOnly: true}
        - {name: keys, mountPath: /var/run/secrets/weir, readOnly: true}
        {{- if $postgres }}
        - {name: postgres, mountPath: /var/run/secrets/postgres, readOnly: true}
        {{- end }}
        - {name: data, mountPath: /var/lib/weir}
        - {name: tmp, mountPath: /tmp} # keeps the count of usage while the data volume is full
        {{- with .Values.volumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ include "weir.configMap" . }}}
    - name: keys
      secret: {secretName: {{ include "weir.secretName" . | quote }}, defaultMode: 288} # 0440
    {{- if $postgres }}
    - name: postgres
      secret: {secretName: {{ quote $postgres }}, defaultMode: 288}
    - name: data
      emptyDir: {}
    {{- end }}
    - name: tmp
      emptyDir: {}
    {{- with .Values.volumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{/* What gateways and import Jobs have in common. */}}
{{- define "weir.commonPodSpec" -}}
serviceAccountName: {{ include "weir.serviceAccountName" . }}
enableServiceLinks: false # weir reads WEIR_* variables as settings
{{- $security := .Values.podSecurityContext | default dict }}
{{- if .Values.openShift }}
{{- $security = omit $security "runAsUser" "runAsGroup" "fsGroup" }}
{{- end }}
securityContext: {{- toYaml $security | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "weir.commonContainer" -}}
image: {{ include "weir.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
resources: {{- toYaml .Values.resources | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}
