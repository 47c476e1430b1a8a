listeners: [{name: web, address: ":8000"}]
backpressure: {circuit_breaker: {timeout: 1m, max_timeout: 2m}}
pools:
  - {name: a, demo: {}, breaker: {timeout: 3m}}
  - {name: b, demo: {}, breaker: {max_timeout: 30s}}
  - {name: c, demo: {}, breaker: {timeout: 3m, max_timeout: 4m}}
  - {name: d, demo: {}, breaker: {half_open: 1}}
