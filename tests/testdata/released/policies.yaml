dimensions: [{name: tenant, from: "header:x-tenant"}, {name: plan, from: "header:x-plan"}]
routes: [{name: all, respond: {body: ok}}]
policies:
  - {name: local, algorithm: quota, window: month, scope: local, dimensions: [tenant], limit: 100, when: 'request.path == "/local"',
     overrides: [{when: 'tenant == "acme"', limit: 200}, {when: 'plan == "gold"', limit: 300}]}
  - {name: cluster, algorithm: quota, window: month, scope: cluster, dimensions: [tenant], limit: 100, when: 'request.path == "/cluster"',
     overrides: [{when: 'tenant == "acme"', limit: 200}, {when: 'plan == "gold"', limit: 300}]}
  - {name: strict, algorithm: quota, window: month, scope: strict, dimensions: [tenant], limit: 100, when: 'request.path == "/strict"',
     overrides: [{when: 'tenant == "acme"', limit: 200}, {when: 'plan == "gold"', limit: 300}]}
  - {name: fixed, algorithm: fixed_window, window: 24h, scope: strict, dimensions: [tenant], limit: 100, when: 'request.path == "/fixed"',
     overrides: [{when: 'tenant == "acme"', limit: 200}, {when: 'plan == "gold"', limit: 300}]}
  - {name: sliding, algorithm: sliding_window, window: 24h, scope: strict, dimensions: [tenant], limit: 100, when: 'request.path == "/sliding"',
     overrides: [{when: 'tenant == "acme"', limit: 200}, {when: 'plan == "gold"', limit: 300}]}
