# The demo server for `make start-rate-limiter`: weir in front of its built-in echo endpoint.
node: {name: upstream, data_dir: ""}
admin: {address: "127.0.0.1:9081"}

listeners:
  - {name: web, address: "127.0.0.1:9001"}

pools:
  - {name: echo, demo: {}}

routes:
  - {name: all, match: {path: "/*"}, pool: echo}

telemetry:
  access_log: {output: "off"}
