listeners: [{name: web, address: ":8000"}]
cluster: {enabled: false, key: short, bind: nowhere}
policies:
  - {name: a, limit: 1, scope: cluster}
  - {name: b, limit: 1, scope: strict}
  - {name: c, limit: 1, scope: everywhere}
