listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 1, algorithm: quota}
  - {name: b, limit: 1, algorithm: quota, window: 24h}
  - {name: c, limit: 1, window: day}
  - {name: d, limit: 1, algorithm: concurrency, window: month}
  - {name: e, limit: 1, algorithm: quota, window: monthly}
  - {name: f, limit: 1, algorithm: quota, window: days}
  - {name: g, limit: 1, algorithm: quota, window: mnth}
  - {name: h, limit: 1, window: 60}
  - {name: i, limit: 1, window: 1 day}
  - {name: j, limit: 1, window: 100us}
  - {name: k, limit: 1, window: 10000h}
  - {name: month, limit: 100, algorithm: quota, window: month}
  - {name: l, parent: month, algorithm: fixed_window}
  - {name: ok, parent: month, algorithm: concurrency}
