listeners: [{name: web, address: ":8000"}]
backpressure:
  signals:
    cpu: 0.9
    memory: 0%
    queue_delay: 50
    inflight: 0
