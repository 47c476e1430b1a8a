# The least that can be said, and the documented defaults.
listeners: [{name: web, address: ":8000"}]
backpressure: {load_shedding: {priority_levels: []}, signals: {inflight: auto, queue_delay: 50ms}, concurrency: {}, queue: {}, degrade: [], circuit_breaker: {}}
shaping: [{name: all, upload: 64KiB}]
pools: [{name: a, demo: {}, connections: {queue: 1024}}]
routes: [{name: r, pool: a, priority: normal}]
