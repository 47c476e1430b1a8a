listeners: [{name: web, address: ":8000"}]
usage: {timezone: Europe/Berlin}
analytics: {interval: 10m}
pools: [{name: app, endpoints: [{address: "10.0.0.3:80"}, {address: "10.0.0.2:80"}, {address: "10.0.0.1:80"}]}]
routes:
  - {name: orders, match: {path: /orders/*}, pool: app}
  - {name: ping, match: {path: /ping}, respond: {body: "```\n@everyone <b>pong</b>\e[2J"}}
  - {name: docs, match: {path: /docs/*}, pool: app, deny: [192.0.2.9, 192.0.2.3, 192.0.2.1, 192.0.2.2]}
  - {name: fresh, match: {path: /fresh}, respond: {body: hello}, auth: {require: [key]}}
policies:
  - {name: per-ip, dimensions: [ip], limit: 20, window: 1m}
  - {name: daily, dimensions: [ip], algorithm: quota, limit: 1000, window: month}
plans: [{name: free}]
customers: [{name: acme-inc, plan: free, keys: [{sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08}]}]
