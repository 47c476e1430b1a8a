routes:
  - {name: local, match: {path: /local}, auth: {require: [key]}, respond: {body: ok}}
  - {name: cluster, match: {path: /cluster}, auth: {require: [key]}, respond: {body: ok}}
  - {name: api, auth: {require: [key]}, pool: app}
policies:
  - {name: local, routes: [local], dimensions: [customer], limit: 10, window: 240h, scope: local}
  - {name: cluster, routes: [cluster], dimensions: [customer], limit: 10, window: 240h, scope: cluster}
  - {name: credit, routes: [api], dimensions: [customer], algorithm: quota, limit: 100, window: never, scope: cluster,
     cost: 'request.path == "/slow" ? 9 : 1', settle: 'response.headers["x-cost"]'}
plans:
  - {name: trial, prices: [{name: trial-calls, currency: EUR, price: 1}]}
  - {name: prepaid, limits: {credit: {limit: 0}}, prices: [{name: prepaid-calls, currency: EUR, price: 0.1}]}
# Nothing can listen on port 0, so no order reaches a server.
tls: {acme: {enabled: true, domains: [api.weir.test], directory: "https://127.0.0.1:0/dir"}}
