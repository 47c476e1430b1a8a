listeners: [{name: web, address: ":8000"}]
backpressure: {queue: {weights: [{value: gold, weight: 4}]}}
