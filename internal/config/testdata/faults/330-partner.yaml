listeners: [{name: web, address: ":8000"}]
pools:
  - {name: a, demo: {}, pause_on_429: {max: 8d}}
  - {name: b, demo: {}, pause_on_429: true}
headers: {legacy_reset: epoch}
policies:
  - {name: a, limit: 1, algorithm: concurrency, charge_retries: true}
  - {name: b, limit: 1, window: 1d12h, charge_retries: true}
  - {name: c, parent: b, algorithm: concurrency}
