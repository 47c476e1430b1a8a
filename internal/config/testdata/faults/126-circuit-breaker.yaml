listeners: [{name: web, address: ":8000"}]
backpressure: {circuit_breaker: {failure_threshold: -1, recovery_threshold: 0, timeout: 10m}}
pools: [{name: api, demo: {}}]
