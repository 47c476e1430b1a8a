listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 1, penalty: {for: 1h, max: 10m}}
  - {name: b, limit: 1, penalty: {max: 10m}}
  - {name: c, limit: 1, reset_when: response.status}
  - {name: d, limit: 1, algorithm: concurrency, reset_when: "response.status == 200"}
  - {name: e, limit: 1, distinct: pth}
  - {name: f, limit: 1, distinct: ip, dimensions: [ip]}
  - {name: g, limit: 1, distinct: path, algorithm: token_bucket}
  - {name: h, limit: 1, distinct: path, window: 100ms}
  - {name: i, limit: 1, distinct: path, cost: 2}
  - {name: ok, limit: 1, cost: 2, penalty: 1h}
  - {name: ok-child, parent: ok, distinct: path}
