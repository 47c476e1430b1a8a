listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 10, window: 8760h, overrides: [{when: "true", limit: 1, burst: 1000}, {when: "true", limit: 2}]}
  - {name: root, limit: 1000000, window: 8760h, overrides: [{when: "true", limit: 10}]}
  - {name: b, parent: root, burst: 1000}
  - {name: c, limit: 1, window: 8760h, algorithm: adaptive, burst: 100}
  - {name: d, limit: 5, window: 50ms, algorithm: sliding_window}
  - {name: e, limit: 5, window: 50ms, algorithm: sliding_window, granularity: 51}
  - {name: ok, limit: 5, window: 50ms, algorithm: sliding_window, granularity: 50}
  - {name: f, limit: 1000000001, window: 1m, algorithm: sliding_window}
  - {name: g, limit: 100000000000000, window: 24h}
  - {name: h, limit: 100000000000000, window: month, algorithm: quota}
