listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 1, scope: cluster}
  - {name: b, limit: 1, scope: strict, on_outage: open}
  - {name: c, limit: 1, scope: everywhere}
  - {name: d, limit: 1, on_outage: cluster, scope: local}
