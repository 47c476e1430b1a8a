# A starter configuration. Check it with `weir validate`; a running gateway reloads it when you save.
# `weir schema` describes every key.

listeners:
  - name: web
    address: 127.0.0.1:8000   # ":8000" accepts clients from other machines too

admin:
  address: 127.0.0.1:8080     # the admin API, /metrics and /readyz

pools:
  - name: api
    demo: {}                  # a built-in echo server; replace this line with your own servers:
    # endpoints: [{address: 127.0.0.1:3000}]

routes:                       # the first match wins
  - {name: limited, match: {path: /limited/*}, pool: api}
  - {name: all, pool: api}

dimensions:                   # what policies can count by, besides ip, host, path, method and route
  - {name: user_id, from: "header:x-user-id"}
  - {name: api_key, from: "header:x-api-key", secret: true}

policies:                     # a request over a limit gets 429
  - {name: try-me, routes: [limited], dimensions: [ip], limit: 5, window: 10s}
