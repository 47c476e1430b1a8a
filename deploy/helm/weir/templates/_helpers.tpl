{{/* The name of the workload, and the prefix of all other names. It is short enough for their suffixes. */}}
{{- define "weir.name" -}}
{{- $name := ternary .Release.Name (printf "%s-weir" .Release.Name) (contains "weir" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "weir.selector" -}}
app.kubernetes.io/name: weir
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: gateway
{{- end -}}

{{- define "weir.labels" -}}
{{ include "weir.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* An external load balancer takes as long to notice a new pod as to notice that an old one is stopping. */}}
{{- define "weir.minReadySeconds" -}}
{{ ternary 3 (max 3 .Values.shutdown.delaySeconds) (eq .Values.service.type "ClusterIP") }}
{{- end -}}

{{/* shutdown_timeout in seconds. The default follows the routes with api, as weir's own does. */}}
{{- define "weir.shutdownSeconds" -}}
{{- $longest := 30 -}}
{{- range (.Values.config | default dict).routes -}}
{{- if .api -}}
{{- $timeout := include "weir.seconds" .timeout | int -}}
{{- $longest = max $longest ($timeout | default (max 600 (include "weir.seconds" .attempt_timeout))) -}}
{{- end -}}
{{- end -}}
{{- .Values.shutdown.timeoutSeconds | default $longest | int -}}
{{- end -}}

{{/* A duration such as 1h30m in whole seconds, or 0 if the value is not a duration. */}}
{{- define "weir.seconds" -}}
{{- $units := dict "ms" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 -}}
{{- $sum := 0 -}}
{{- range regexFindAll "[0-9.]+(ms|s|m|h|d)" (toString .) -1 -}}
{{- $sum = addf $sum (mulf (regexFind "[0-9.]+" .) (get $units (regexFind "[a-z]+" .))) -}}
{{- end -}}
{{- ceil $sum | int -}}
{{- end -}}

{{- define "weir.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default "devel" }}
{{- end -}}

{{- define "weir.secretName" -}}
{{ .Values.existingSecret | default (include "weir.name" .) }}
{{- end -}}

{{- define "weir.serviceAccountName" -}}
{{ .Values.serviceAccount.name | default (include "weir.name" .) }}
{{- end -}}

{{/* The Secret with the connection string of PostgreSQL. Empty if the fleet uses Raft. */}}
{{- define "weir.postgresSecret" -}}
{{- if and .Values.postgres.url .Values.postgres.existingSecret -}}
{{- fail "postgres: set url or existingSecret, not both" -}}
{{- else if .Values.postgres.url -}}
{{ include "weir.name" . }}-postgres
{{- else -}}
{{ .Values.postgres.existingSecret }}
{{- end -}}
{{- end -}}

{{/* The admin token, for the weir commands that run in a pod. */}}
{{- define "weir.tokenVariable" -}}
name: WEIR_TOKEN
valueFrom:
  secretKeyRef: {name: {{ include "weir.secretName" . | quote }}, key: admin-token}
{{- end -}}

{{/* The listeners' ports, as a YAML list of name, port, servicePort, protocol, appProtocol and http3. */}}
{{- define "weir.ports" -}}
{{- range (include "weir.config" . | fromYaml).listeners }}
{{- $port := .address | toString | splitList ":" | last }}
{{- if not (regexMatch "^[1-9][0-9]*$" $port) }}
{{- fail (printf "config.listeners: the address of %v needs a port that the chart can parse, such as \":8000\"" .name) }}
{{- end }}
{{- if has $port (list "7946" "8080" "8081") }}
{{- fail (printf "config.listeners: port %s is reserved by the chart: give %v a different address, such as \":8000\"" $port .name) }}
{{- end }}
{{- if and .decide (ne $.Values.service.type "ClusterIP") }}
{{- fail (printf "config.listeners: %v makes decisions for other proxies, and a Service of type %s would let anyone use up limits through it: set service.type to ClusterIP" .name $.Values.service.type) }}
{{- end }}
{{- $name := regexReplaceAll "[^a-z0-9]+" (toString .name | lower) "-" | trimAll "-" }}
{{- $servicePort := get $.Values.service.ports (toString .name) | default $port }}
{{- $app := "http" }}
{{- if .proxy_protocol }}
{{- $app = "tcp" }}
{{- else if .tls }}
{{- $app = "https" }}
{{- else if eq (toString .decide) "rls" }}
{{- $app = "grpc" }}
{{- end }}
{{- /* Azure probes a load balancer's http and https ports with GET /, and drops every node unless that gets 200. */}}
{{- if eq $.Values.service.type "LoadBalancer" }}
{{- $app = "tcp" }}
{{- end }}
{{- /* Istio reads these protocols from a port's name, but only if the port has no appProtocol. */}}
{{- $named := regexFind "^(grpc-web|grpc|(http|http2|https|tcp|tls|udp|mongo|mysql|redis)(-|$))" $name | trimSuffix "-" }}
{{- if and $named (ne $named $app) }}
{{- $app = "" }}
{{- end }}
{{- $app = dig (toString .name) $app ($.Values.service.appProtocols | default dict) }}
- {name: {{ quote $name }}, port: {{ $port }}, servicePort: {{ $servicePort }}, protocol: TCP, appProtocol: {{ quote $app }}, http3: {{ not (empty .http3) }}}
{{- end }}
{{- end -}}

{{/*
The listeners' ports by the name of their Service, as YAML.

Helm 3 patches a Service's ports by their number alone. Adding UDP to a number has no effect, and removing it also removes TCP.
So UDP ports get a Service of their own, and one that is in the main Service stays there. Server-side apply has no such fault.
*/}}
{{- define "weir.services" -}}
{{- $name := include "weir.name" . -}}
{{- $live := lookup "v1" "Service" .Release.Namespace $name -}}
{{- $patched := not (empty $live) -}}
{{- range ($live.metadata).managedFields -}}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $patched = false }}{{ end -}}
{{- end -}}
{{- $liveUDP := dict -}}
{{- range ($live.spec).ports -}}
{{- if eq .protocol "UDP" }}{{ $_ := set $liveUDP (toString .port) . }}{{ end -}}
{{- end -}}

{{- $main := list -}}
{{- $quic := list -}}
{{- range include "weir.ports" . | fromYamlArray -}}
{{- $main = append $main . -}}
{{- $udp := dict "name" (printf "%s-quic" .name) "port" .port "servicePort" .servicePort "protocol" "UDP" -}}
{{- $old := get $liveUDP (toString .servicePort) | default dict -}}
{{- if and $old .http3 $patched (ne (toString $old.targetPort) (toString .port)) -}}
{{- fail (printf "config.listeners: Helm can't change the target of UDP port %v in the Service %s: keep port %v for %s, or delete that Service and upgrade again, which changes its address" .servicePort $name $old.targetPort .name) -}}
{{- else if and $old (or .http3 $patched) -}}
{{- $main = append $main (set $udp "name" $old.name) -}}
{{- else if and .http3 (not $.Values.service.single) -}}
{{- $quic = append $quic $udp -}}
{{- else if and .http3 $patched -}}
{{- fail (printf "service.single: Helm can't add the UDP port %v to the Service %s: set service.single to false, or delete that Service and upgrade again, which changes its address" .servicePort $name) -}}
{{- else if .http3 -}}
{{- $main = append $main $udp -}}
{{- end -}}
{{- end -}}
{{- $services := dict $name $main -}}
{{- if $quic }}{{ $_ := set $services (printf "%s-quic" $name) $quic }}{{ end -}}
{{- toYaml $services -}}
{{- end -}}

{{/* With restartOnChange, each configuration has a ConfigMap of its own, so pods that wait for their turn don't reload it. */}}
{{- define "weir.configMap" -}}
{{- include "weir.name" . -}}
{{- if .Values.restartOnChange -}}
-{{ include "weir.config" . | sha256sum | trunc 8 }}
{{- end -}}
{{- end -}}

{{/* The namespaces of this cluster in which pools discover a Service, separated by blanks. */}}
{{- define "weir.discoveredNamespaces" -}}
{{- $namespaces := list -}}
{{- range .Values.config.pools -}}
{{- with (.discovery).kubernetes -}}
{{- if not .api_server -}}
{{- $namespaces = append $namespaces (.namespace | default $.Release.Namespace) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $namespaces | uniq | sortAlpha | join " " -}}
{{- end -}}
