listeners: [{name: web, address: ":8000"}]
backpressure: {queue: {max_wait: 2, aging: 1s}}
