routes: [{name: all, respond: {body: ok}}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
policies:
  - {name: shared, algorithm: quota, window: month, dimensions: [tenant], limit: 100, scope: cluster}
  - {name: own, algorithm: quota, window: month, dimensions: [tenant], limit: 100, scope: local}
