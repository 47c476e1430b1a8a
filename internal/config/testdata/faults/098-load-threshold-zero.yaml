listeners: [{name: web, address: ":8000"}]
backpressure: {load_threshold: 0}
