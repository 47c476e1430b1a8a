listeners: [{name: web, address: ":8000"}]
backpressure: {degrade: [{at: 0.9, serve_stale: true}]}
cluster: {enabled: true, join: [a:7946]}
redis: {addresses: ["127.0.0.1:6379"]}
