dimensions: [{name: tenant, from: "header:x-tenant"}]
routes:
  - {name: api, match: {path: /api}, auth: {require: [key]}, respond: {body: ok}}
policies:
  - {name: monthly, algorithm: quota, window: month, dimensions: [customer], limit: 2}
plans:
  - {name: free}
  - {name: gold, limits: {monthly: {limit: 50}}}
usage: {by: [customer]}
prices: [{name: calls, currency: EUR, price: 0.25}]
