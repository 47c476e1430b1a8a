listeners: [{name: web, address: ":8000"}]
backpressure: {queue: {max_wait: 100ms, aging: 100ms}}
