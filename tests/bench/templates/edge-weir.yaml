node: {name: bench{{.Member.Name}}, data_dir: "{{.Member.DataDir}}"}
admin: {address: "127.0.0.1:{{.Admin}}"}
listeners:
  - name: web
    address: "127.0.0.1:{{.Listen}}"
    tls: {{.TLS}}
    limits: {connections: 20000, connections_per_ip: 20000}
{{- if .Engine}}
    engine: {{.Engine}}
{{- end}}
{{- if .HTTP3}}
    http3: true
{{- end}}
{{- if .TLS}}
tls: {certificates: [{cert: "{{.Dir}}/cert.pem", key: "{{.Dir}}/key.pem"}]}
{{- end}}
dimensions:
  - {name: api_key, from: "header:{{if and .GRPC .LoadThreads}}x-client{{else}}x-api-key{{end}}"}
  - {name: tenant, from: "header:x-tenant"}
{{- if .JSON}}
  - {name: model, from: "json:model", default: other}
{{- end}}
pools: [{name: api, endpoints: [{address: "127.0.0.1:{{.Upstream}}"}]{{if .GRPC}}, protocol: h2c{{end}}}]
routes:
{{- range .Extra}}
  - {name: extra-{{.}}, match: {hosts: [extra.example.com], path: "/{{.}}/*"}, pool: api}
{{- end}}
{{- if .Key}}
  - {name: api, pool: api, auth: {require: [key]}}
plans: [{name: gold, limits: {key: {limit: 1000000000}}}]
customers:
{{- range $i, $hash := .KeyHashes}}
  - {name: customer-{{$i}}, plan: gold, keys: [{sha256: "{{$hash}}"}]}
{{- end}}
cluster: {enabled: true, bind: "{{.Member.Bind}}", join: ["{{.Member.Seed}}"], key: "{{.Member.ClusterKey}}"}
policies:
  - {name: key, dimensions: [customer], limit: 1000000, algorithm: {{if .Sliding}}sliding_window, window: 1h{{else}}quota, window: month{{end}}, scope: cluster}
{{- else if .Fleet}}
  - {name: api, pool: api, hold: headers}
cluster: {enabled: true, bind: "{{.Member.Bind}}", join: ["{{.Member.Seed}}"], key: "{{.Member.ClusterKey}}"}
default_scope: cluster
policies:
  - {name: key, dimensions: [api_key], algorithm: sliding_window, limit: 1000000, window: 1m}
backpressure: {signals: {cpu: "off"}, queue: {by: api_key}}
{{- else}}
  - {name: api, pool: api{{if .Cache}}, cache: {enabled: true}{{end}}}
policies:
  - {name: key, dimensions: [api_key{{if .JSON}}, model{{end}}], limit: {{if .Refuse}}1, window: 1h{{else}}1000000, window: 1s{{end}}}
{{- end}}
{{- range .Others}}
  - {name: other-{{.N}}, dimensions: [api_key], limit: 1000000, window: 1s, {{if .ByValue}}when: "tenant == 'nobody-{{.N}}'"{{else}}routes: [extra-{{.Route}}]{{end}}}
{{- end}}
{{- if .Shared}}
cluster: {enabled: true, bind: "127.0.0.1:0"}
default_scope: cluster # the default, but not that of 0.9.0, which must do the same work
backpressure: {signals: {cpu: "off"}, concurrency: {algorithm: gradient, min: 256, scope: cluster}, queue: {by: tenant, share: time}}
{{- end}}
telemetry:
  access_log: {output: "{{if .Log}}{{.Dir}}/weir-{{.Listen}}.log{{else}}off{{end}}"}
  log: {level: warn}
