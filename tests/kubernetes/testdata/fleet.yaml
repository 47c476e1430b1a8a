# Values of the fleets under load. The test adds the application's namespace.
config:
  dimensions: [{name: tenant, from: "header:x-tenant"}]
  usage: {by: [tenant]}
  prices: [{name: calls, currency: EUR, price: 0.01}]
  pools:
    - name: orders
      discovery: {kubernetes: {service: orders, port: http}}
  routes:
    - {name: small, match: {path: /small}, pool: orders}
    - {name: large, match: {path: /large}, pool: orders}
  policies:
    - {name: small, routes: [small], algorithm: quota, dimensions: [tenant], limit: 500, window: month}
    - {name: large, routes: [large], algorithm: quota, dimensions: [tenant], limit: 1000000, window: month}
