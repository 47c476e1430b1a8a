listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
routes:
  - {name: a, pool: api, fallback: {on: [breaker_opn, sometimes]}}
  - {name: b, pool: api, fallback: {respond: {}}}
  - {name: c, pool: api, fallback: {on: [timeout], respond: {}, pool: api}}
  - {name: d, pool: api, mirror: {percent: 5%}}
