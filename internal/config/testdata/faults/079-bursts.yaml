listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 1, algorithm: sliding_window, burst: 2}
  - {name: b, limit: 1, algorithm: fixed_window, overrides: [{when: "true", limit: 5, burst: 9}]}
  - {name: c, limit: 1, algorithm: concurrency, burst: 1}
  - {name: d, limit: 1, algorithm: quota, window: day, burst: 1}
  - {name: e, limit: 1, algorithm: leaky_bucket, burst: 0}
  - {name: ok, limit: 1, algorithm: adaptive, burst: 3}
  - {name: inherited, parent: ok, algorithm: sliding_window}
  - {name: of-its-own, parent: ok, algorithm: sliding_window, burst: 50%}
