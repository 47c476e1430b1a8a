listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 1, granularity: 10}
  - {name: b, limit: 1, timezone: Europe/Berlin}
  - {name: c, limit: 1, algorithm: concurrency, settle: 'response.headers["x-cost"]'}
  - {name: d, limit: 1, algorithm: quota, window: day, timezone: Europe/Brelin}
  - {name: e, limit: 1, algorithm: quota, window: day, timezone: Local}
  - {name: f, limit: 1, algorithm: quota, window: day, timezone: ""}
  - {name: g, limit: 1, algorithm: quota, window: day, timezone: "+02:00"}
  - {name: h, limit: 1, algorithm: sliding_window, granularity: 0}
  - {name: i, limit: 1, algorithm: sliding_window, granularity: 1001}
  - {name: slides, limit: 1, algorithm: sliding_window, granularity: 10, settle: 'response.headers["x-cost"]'}
  - {name: inherited, parent: slides, algorithm: concurrency}
  - {name: j, limit: 1, priority: highest}
