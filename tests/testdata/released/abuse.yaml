dimensions: [{name: tenant, from: "header:x-tenant"}, {name: item, from: "query:item"}]
routes: [{name: all, respond: {body: ok}}]
policies:
  # These limits refill in a second, so only a penalty can refuse a later request.
  - {name: penalty-local, scope: local, when: 'request.path == "/penalty-local"',
     dimensions: [tenant], limit: 1, window: 1s, penalty: {for: 1h}}
  - {name: penalty-cluster, scope: cluster, when: 'request.path == "/penalty-cluster"',
     dimensions: [tenant], limit: 1, window: 1s, penalty: {for: 1h}}
  - {name: penalty-strict, scope: strict, when: 'request.path == "/penalty-strict"',
     dimensions: [tenant], limit: 1, window: 1s, penalty: {for: 1h}}
  # These quotas never renew, so the test can open quota.db unchanged on any date.
  - {name: distinct-local, scope: local, when: 'request.path == "/distinct-local"',
     dimensions: [tenant], distinct: item, algorithm: quota, limit: 4, window: never}
  - {name: distinct-cluster, scope: cluster, when: 'request.path == "/distinct-cluster"',
     dimensions: [tenant], distinct: item, algorithm: quota, limit: 4, window: never}
  - {name: distinct-strict, scope: strict, when: 'request.path == "/distinct-strict"',
     dimensions: [tenant], distinct: item, algorithm: quota, limit: 4, window: never}
  - {name: downloads, scope: cluster, when: 'request.path == "/downloads"',
     dimensions: [item], algorithm: quota, limit: 10, window: never}
