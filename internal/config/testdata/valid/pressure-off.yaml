# Everything is off, so nothing goes by load, and a short wait leaves ageing to us.
listeners: [{name: web, address: ":8000"}]
pools: [{name: a, demo: {}, connections: {queue_timeout: 10ms}}, {name: b, demo: {}, connections: {queue_timeout: 0s}}]
backpressure:
  signals: {cpu: off, memory: off, queue_delay: off, inflight: off}
  load_shedding: {shedding_rate: 0, priority_levels: [{level: 1, multiplier: 0}]}
  queue: {max_wait: 20ms}
shaping: [{name: all, download: 100MiB, upload: 1MiB, burst: 1MiB}]
