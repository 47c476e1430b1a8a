{{- $config := .Cost.Config}}
{{- $upstream := printf `[{address: "127.0.0.1:%d"}]` .Upstream -}}
node: {name: bench{{.Member.Name}}, data_dir: "{{if .Dir}}{{.Dir}}/data-{{.Listen}}{{end}}"}
admin: {address: "127.0.0.1:{{.Admin}}"}
listeners: [{name: web, address: "127.0.0.1:{{.Listen}}"}]
telemetry: {access_log: {output: "off"}, log: {level: warn}}
{{- if eq $config "fleet"}}
cluster: {enabled: true, bind: "{{.Member.Bind}}", join: ["{{.Member.Seed}}"], key: "{{.Member.ClusterKey}}"}
{{- end}}

{{- if eq $config "customers"}}
routes:
  - {name: usage, match: {path: /usage}, usage: true, auth: {require: [key]}}
  - {name: api, respond: {body: ok}, auth: {require: [key]}}
usage: {by: [customer]}
plans: [{name: gold, fee: {amount: 49, currency: EUR}, prices: [{name: calls, currency: EUR, price: 0.01}]}]

{{- else if eq $config "pools" "fleet"}}
pools:
{{- range .Cost.Size}}
  - {name: p{{.}}, endpoints: {{$upstream}}}
{{- end}}
routes:
{{- range .Cost.Size}}
  - {name: r{{.}}, match: {path: /p{{.}}/*}, pool: p{{.}}}
{{- end}}

{{- else if eq $config "probes"}}
routes: [{name: api, pool: api}]
pools:
  - name: api
    health: {active: {path: /healthz, interval: 2s}}
    endpoints:
{{- range .Cost.Hosts}}
      - {address: "{{.}}:{{$.Upstream}}"}
{{- end}}

{{- else if eq $config "by-header" "by-host"}}
pools: [{name: api, endpoints: {{$upstream}}}]
routes:
{{- range .Cost.Size}}
  - {name: r{{.}}, pool: api, match: { {{- if eq $config "by-host"}}hosts: [t{{.}}.example.com]{{else}}headers: [{name: X-Tenant, value: t{{.}}}]{{end -}} }}
{{- end}}

{{- else if eq $config "refusals"}}
dimensions: [{name: api_key, from: "header:x-api-key"}]
routes: [{name: api, respond: {body: ok}}]
policies: [{name: key, dimensions: [api_key], limit: 1, window: 1h}]

{{- else if eq $config "site"}}
pools: [{name: api, endpoints: {{$upstream}}}]
policies: [{name: client, dimensions: [ip], limit: 100, window: 1s}]
routes:
{{- range .Cost.Quarter}}
  - {name: admin{{.}}, match: {path: /s{{.}}/admin/*}, pool: api, allow: [10.0.0.0/8]}
  - {name: item{{.}}, match: {path: "/s{{.}}/items/:id", methods: [GET, PUT]}, pool: api}
  - {name: service{{.}}, match: {path: /s{{.}}/*}, pool: api}
  - {name: tenant{{.}}, match: {hosts: [t{{.}}.example.com], path: /app/*}, pool: api}
{{- end}}

{{- else}}
pools: [{name: api, endpoints: [{address: "{{.Cost.Endpoint}}"}]}]
routes:
  - {name: chat, match: {path: /v1/*}, pool: api{{if eq $config "model"}}, api: openai{{end}}}
  - {name: socket, match: {path: /ws}, pool: api}
{{- if eq $config "model"}}
policies:
  - {name: tokens, routes: [chat], dimensions: [ip], limit: 100000000000, window: 1m, cost: request.tokens.total, settle: response.tokens.total}
{{- else if eq $config "limited"}}
policies:
  - {name: messages, routes: [socket], dimensions: [ip], limit: 10000000, window: 1s, settle: request.messages + response.messages}
{{- end}}
{{- end}}
