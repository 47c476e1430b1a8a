listeners: [{name: web, address: ":8000"}]
pools: [{name: app, endpoints: [{address: "10.0.0.1:80"}, {address: "10.0.0.2:80"}]}]
routes:
  - {name: orders, match: {path: /orders/*}, pool: app, auth: {require: [key]}}
  - {name: docs, match: {path: /docs/*}, pool: app, deny: [192.0.2.1, 192.0.2.2, 192.0.2.3]}
  - {name: ping, match: {path: /ping}, respond: {body: pong}}
  - {name: gone, match: {path: /gone}, respond: {body: bye}}
policies:
  - {name: daily, dimensions: [ip], algorithm: quota, limit: 1000, window: day}
  - {name: per-ip, dimensions: [ip], limit: 10, window: 1m}
plans: [{name: free}]
customers: [{name: acme, plan: free, keys: [{sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08}]}]
