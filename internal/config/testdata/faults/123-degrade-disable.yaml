listeners: [{name: web, address: ":8000"}]
backpressure:
  degrade:
    - {at: 0.8, disable: [miror, tracing, everything]}
    - {at: 0.9, disable: [retries, retries]}
    - {at: 0.95, disable: retries}
    - {at: 1, disable: [access_log, retries]}
