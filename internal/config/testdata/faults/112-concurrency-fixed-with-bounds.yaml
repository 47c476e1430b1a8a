listeners: [{name: web, address: ":8000"}]
backpressure: {concurrency: {min: 4, max: 100, initial: 20}}
