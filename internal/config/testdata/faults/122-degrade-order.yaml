listeners: [{name: web, address: ":8000"}]
backpressure:
  degrade:
    - {at: 0.9, disable: [mirror]}
    - {at: 0.9, disable: [retries]}
    - {at: 0.8, disable: [access_log]}
    - {at: 95%, disable: [ratelimit_headers]}
