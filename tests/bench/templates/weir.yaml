node: {name: bench, data_dir: "{{if .Kafka}}{{.Dir}}/data-{{.Listen}}{{end}}"}
admin: {address: "127.0.0.1:{{.Admin}}"{{if .NoRecording}}, recording: "off"{{end}}}

listeners:
  - {name: web, address: "127.0.0.1:{{.Listen}}"{{if .TLS}}, tls: true{{end}}}
{{- if .TLS}}
tls: {certificates: [{cert: "{{.Dir}}/cert.pem", key: "{{.Dir}}/key.pem"}]}
{{- end}}

dimensions:
  - {name: api_key, from: "header:x-api-key", secret: true}
  - {name: user_id, from: "header:x-user-id"}
  - {name: tenant, from: "header:x-tenant", default: anonymous}

pools:
  - name: api
    balance: p2c
{{- if .GRPC}}
    protocol: h2c
{{- end}}
    endpoints: [{address: "127.0.0.1:{{.Upstream}}"}]
    health:
      active: {path: /healthz, interval: 2s, timeout: 500ms}
      passive: {consecutive_failures: 5, error_rate: 50%, min_requests: 20, eject: 5s, max_eject: 50%}
    breaker: {failure_threshold: 10, recovery_threshold: 5, timeout: 30s}
    retry: {attempts: 2, on: [connect, reset, "503"], budget: 20%}

# Every request of the benchmark is GET api.example.com/v1/orders/17: the twelfth route.
routes:
  - {name: health, match: {path: /healthz}, respond: {status: 200, body: "ok"}}
  - {name: robots, match: {path: /robots.txt}, respond: {status: 404, body: ""}}
  - {name: old, match: {path: "/v0/*"}, redirect: {status: 301, to: "/v1/"}}
  - {name: admin, match: {hosts: [admin.example.com], path: "/*"}, pool: api}
  - {name: static, match: {hosts: [static.example.com, "*.cdn.example.com"], path: "/*"}, pool: api}
  - {name: beta, match: {hosts: [api.example.com], path: "/v1/*", headers: [{name: x-beta, value: "1"}]}, pool: api}
  - {name: users, match: {hosts: [api.example.com], path: "/v1/users/:id"}, pool: api}
  - {name: user-orders, match: {hosts: [api.example.com], path: "/v1/users/:id/orders"}, pool: api}
  - {name: user-files, match: {hosts: [api.example.com], path: "/v1/users/:id/files/*"}, pool: api}
  - {name: products, match: {hosts: [api.example.com], path: "/v1/products/*"}, pool: api}
  - {name: orders-write, match: {hosts: [api.example.com], path: "/v1/orders/:id", methods: [{{if not .GRPC}}POST, {{end}}PUT, DELETE]}, pool: api}
  - {name: orders, match: {hosts: [api.example.com], path: "/v1/orders/:id", methods: [{{if .GRPC}}POST{{else}}GET{{end}}]}, pool: api}
  - {name: carts, match: {hosts: [api.example.com], path: "/v1/carts/*"}, pool: api}
  - {name: search, match: {hosts: [api.example.com], path: /v1/search, query: [{name: q}]}, pool: api}
  - {name: payments, match: {hosts: [api.example.com], path: "/v1/payments/*", methods: [POST]}, pool: api}
  - {name: invoices, match: {hosts: [api.example.com], path: "~^/v1/invoices/[0-9]+$"}, pool: api}
  - {name: reports, match: {hosts: [api.example.com], path: "/v1/reports/*"}, pool: api}
  - {name: v1, match: {hosts: [api.example.com], path: "/v1/*"}, pool: api}
  - {name: v2, match: {hosts: [api.example.com], path: "/v2/*"}, pool: api}
{{- range .Extra}}
  - {name: extra-{{.}}, match: {hosts: [extra.example.com], path: "/{{.}}/*"}, pool: api}
{{- end}}
  - {name: rest, match: {path: "/*"}, pool: api}

policies:
  - {name: tenant-plan, dimensions: [tenant], algorithm: token_bucket, limit: {{if .Refuse}}1{{else}}1000000{{end}}, window: {{if .Refuse}}1h{{else}}1s{{end}}}
  - {name: user-in-tenant, dimensions: [tenant, user_id], algorithm: token_bucket, limit: 1000000, window: 1s}
  - {name: key, dimensions: [api_key], algorithm: token_bucket, limit: 1000000, window: 1s}
{{- range .Others}}
  - {name: other-{{.N}}, dimensions: [tenant, user_id], algorithm: token_bucket, limit: 1000000, window: 1s, {{if .ByValue}}when: "tenant == 'nobody-{{.N}}'"{{else}}routes: [extra-{{.Route}}]{{end}}}
{{- end}}

telemetry:
  access_log: {output: {{if .Refuse}}"off"{{else}}"{{.Dir}}/weir-{{.Listen}}.log"{{end}}, sample: 1%}
  log: {level: warn}
{{- if .OTLP}}
  tracing: {otlp: "{{.OTLP}}", sample: 1%}
{{- end}}
{{- if .Kafka}}
usage: {by: [tenant]}
events: {kafka: {brokers: ["{{.Kafka}}"]}}
{{- else if .NoBooks}}
usage: {enabled: false}
{{- end}}
