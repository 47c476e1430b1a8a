{{- define "controller.name" -}}
{{- $name := contains "controller" .Release.Name | ternary .Release.Name (printf "%s-controller" .Release.Name) -}}
{{ $name | trunc 63 | trimSuffix "-" }}
{{- end -}}

{{/* Releases in several namespaces may have the same name. */}}
{{- define "controller.clusterName" -}}
{{ .Release.Namespace }}:{{ include "controller.name" . }}
{{- end -}}

{{- define "controller.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default "devel" }}
{{- end -}}

{{- define "controller.selector" -}}
app.kubernetes.io/name: weir-controller
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "controller.labels" -}}
{{ include "controller.selector" . }}
app.kubernetes.io/component: controller
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}
