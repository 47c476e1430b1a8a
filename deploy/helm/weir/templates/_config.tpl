{{/* The gateways' configuration file: .Values.config, with what the chart sets. */}}
{{- define "weir.config" -}}
{{- $config := deepCopy .Values.config | default (include "weir.demoConfig" . | fromYaml) -}}
{{- include "weir.restoreWords" $config -}}
{{- $fixed := include "weir.fixedConfig" . | fromYaml -}}
{{- range $section, $value := $fixed -}}
{{- if kindIs "map" $value -}}
{{- range keys $value -}}
{{- if hasKey (get $config $section | default dict) . -}}
{{- fail (printf "config.%s.%s: the chart sets this key: remove it" $section .) -}}
{{- end -}}
{{- end -}}
{{- else if hasKey $config $section -}}
{{- fail (printf "config.%s: the pods' grace period depends on this setting: remove it, and use the chart's shutdown values instead" $section) -}}
{{- end -}}
{{- end -}}
{{- $config = mergeOverwrite (include "weir.defaultConfig" . | fromYaml) $config $fixed -}}

{{- $token := dict "name" "helm" "role" "admin" "token" "file:/var/run/secrets/weir/admin-token" -}}
{{- $_ := set $config.admin "tokens" (prepend ($config.admin.tokens | default list) $token) -}}
{{- if not $config.admin.cert -}}
{{- $_ = set $config.admin "insecure" true -}}
{{- end -}}
{{- if $config.cluster.keys -}}
{{- $_ = unset $config.cluster "key" -}}
{{- end -}}

{{/* Alt-Svc must name the port that clients use. */}}
{{- range $config.listeners -}}
{{- if and .http3 (not .http3_port) (hasKey $.Values.service.ports (toString .name)) -}}
{{- $_ = set . "http3_port" (get $.Values.service.ports (toString .name)) -}}
{{- end -}}
{{- end -}}
{{- toYaml $config -}}
{{- end -}}

{{/* The keys that the pods and Services depend on. */}}
{{- define "weir.fixedConfig" -}}
node:
  name: ${POD_NAME}
  data_dir: /var/lib/weir
admin:
  address: ":8080"
  probe_address: ":8081"
cluster:
  enabled: true
  bind: ":7946"
  advertise: ${POD_IP}
  join: ["{{ include "weir.name" . }}-peers.{{ .Release.Namespace }}.svc:7946"]
shutdown_delay: {{ .Values.shutdown.delaySeconds }}s
shutdown_timeout: {{ include "weir.shutdownSeconds" . }}s
{{- if include "weir.postgresSecret" . }}
control:
  postgres: file:/var/run/secrets/postgres/{{ .Values.postgres.key }}
usage:
  postgres: file:/var/run/secrets/postgres/{{ .Values.postgres.key }}
{{- else }}
control:
  members:
    {{- range until (int .Values.raft.members) }}
    - {{ include "weir.name" $ }}-{{ . }}
    {{- end }}
{{- end }}
{{- end -}}

{{/* The keys that .Values.config may replace. */}}
{{- define "weir.defaultConfig" -}}
listeners: [{name: http, address: ":8000"}]
cluster:
  key: file:/var/run/secrets/weir/cluster-key
control:
  seal_keys: ["file:/var/run/secrets/weir/seal-key"]
usage:
  hash_key: file:/var/run/secrets/weir/hash-key
{{- end -}}

{{- define "weir.demoConfig" -}}
pools: [{name: echo, demo: {}}]
routes: [{name: echo, pool: echo}]
backpressure: {concurrency: {scope: cluster}}
policies: [{name: demo, algorithm: sliding_window, dimensions: [route], limit: 100, window: 1m}]
{{- end -}}

{{/* Helm reads YAML 1.1, where the key "on" is true and the value "off" is false. This puts weir's words back, in place. */}}
{{- define "weir.restoreWords" -}}
{{- if kindIs "slice" . -}}
{{- range . }}{{ include "weir.restoreWords" . }}{{ end -}}
{{- else if kindIs "map" . -}}
{{- $takeOff := list "mode" "output" "ratelimit" "recording" "cpu" "memory" "queue_delay" "inflight" "network" "endpoints" "host_cpu" "host_memory" "load_metric" "accept_crashes" "latency_target" -}}
{{- range $key, $value := . -}}
{{- if and (eq $key "true") (kindIs "slice" $value) -}}
{{- $_ := set (unset $ $key) "on" $value -}}
{{- else if and (has $key $takeOff) (kindIs "bool" $value) (not $value) -}}
{{- $_ := set $ $key "off" -}}
{{- else if $value -}}
{{- include "weir.restoreWords" $value -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
