listeners: [{name: web, address: ":8000"}]
backpressure: {concurrency: {algorithm: gradient, min: 0, max: 1000001, initial: automatic}}
