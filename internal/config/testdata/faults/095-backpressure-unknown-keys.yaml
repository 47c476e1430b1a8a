listeners: [{name: web, address: ":8000"}]
backpressure:
  load_treshold: 0.8
  signals: {cpus: 90%}
  load_shedding: {rate: 0.1, priority_levels: [{level: 1, multipler: 0.1}]}
  concurrency: {algoritm: gradient}
  queue: {max_lenght: 5, timeout: 1s}
  degrade: [{from: 0.9}]
  retry: {}
