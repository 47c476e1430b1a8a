listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}, connections: {queue: -1, queue_timeout: 11m}}, {name: b, demo: {}, connections: {queue: lots, queue_timeout: 1}}]
