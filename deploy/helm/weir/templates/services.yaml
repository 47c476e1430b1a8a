apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  selector: {{- include "weir.selector" . | nindent 4 }}
  ports:
    {{- range include "weir.ports" . | fromYamlArray }}
    - {name: {{ quote .name }}, port: {{ .servicePort }}, targetPort: {{ .port }}, protocol: {{ .protocol }}}
    {{- end }}
---
# The admin API has a Service of its own, so that no load balancer exposes it.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.name" . }}-admin
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  selector: {{- include "weir.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 8080, targetPort: admin}
---
# Gateways find each other here before they are ready. Prometheus finds them here too.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 7946, targetPort: cluster}
    - {name: metrics, port: 8081, targetPort: metrics}
