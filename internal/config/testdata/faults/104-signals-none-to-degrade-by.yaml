listeners: [{name: web, address: ":8000"}]
backpressure:
  degrade: [{at: 0.9, disable: [mirror]}]
  signals: {cpu: off, memory: off, queue_delay: off, inflight: off}
