listeners: [{name: web, address: ":8000"}]
backpressure: {concurrency: {algorithm: gradient, min: 10, max: 20, initial: 5}}
