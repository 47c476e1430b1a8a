listeners: [{name: web, address: ":8000"}]
backpressure:
  signals: {cpu: off, memory: off, queue_delay: off, inflight: off}
  load_shedding: {}
