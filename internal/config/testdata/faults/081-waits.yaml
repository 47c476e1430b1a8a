listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 1, max_wait: 1s}
  - {name: b, limit: 1, action: tag, max_wait: 1s}
  - {name: c, limit: 1, action: queue}
  - {name: d, limit: 1, action: queue, max_wait: 0s}
  - {name: e, limit: 1, action: queue, max_wait: 2m}
  - {name: f, limit: 1, action: wait}
  - {name: queues, limit: 1, action: queue, max_wait: 1s}
  - {name: inherited, parent: queues, action: reject}
  - {name: g, parent: inherited, action: queue}
  - {name: pauses, limit: 1, settle: request.messages, max_wait: 1s}
  - {name: tags, limit: 1, settle: request.messages, action: tag, max_wait: 1s}
