listeners: [{name: web, address: ":8000"}]
pools: [{name: told-once, demo: {}, connections: {queue_timeout: 400ms}}]
backpressure: {queue: {aging: 1s}}
