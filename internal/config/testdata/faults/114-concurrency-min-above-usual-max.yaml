listeners: [{name: web, address: ":8000"}]
backpressure: {concurrency: {algorithm: aimd, min: 5000}}
