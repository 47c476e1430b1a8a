listeners: [{name: web, address: ":8000"}]
pools:
  - {name: a, demo: {}, connections: {queue_timeout: 100ms}}
  - {name: b, demo: {}, connections: {queue_timeout: 200ms}}
  - {name: nobody-waits, demo: {}, connections: {queue_timeout: 0s}}
  - {name: none-may-wait, demo: {}, connections: {queue: 0, queue_timeout: 10ms}}
  - {name: longer, demo: {}, connections: {queue_timeout: 201ms}}
  - {name: usual, demo: {}}
backpressure: {queue: {aging: 200ms}}
