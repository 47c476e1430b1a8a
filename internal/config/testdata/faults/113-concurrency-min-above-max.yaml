listeners: [{name: web, address: ":8000"}]
backpressure: {concurrency: {algorithm: vegas, min: 100, max: 10}}
