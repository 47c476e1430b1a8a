listeners: [{name: web, address: ":8000"}]
backpressure: {signals: {cpu: 101%, memory: none, queue_delay: 1h, inflight: many}}
