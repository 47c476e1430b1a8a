listeners: [{name: web, address: ":8000"}]
backpressure: {concurrency: {algorithm: gradiant}}
