listeners: [{name: web, address: ":8000"}]
backpressure: {queue: {by: ip, max_wait: 500, max_length: -1, aging: 11m}}
