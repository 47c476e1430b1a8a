listeners:
  - {name: web, address: ":8000"}
  - {name: web, address: ":8001"}
pools:
  - {name: api, demo: {}}
  - {name: other, demo: {}}
  - {name: api, demo: {}}
routes:
  - {name: r, pool: api}
  - {name: r, pool: other}
dimensions:
  - {name: user, from: header:x-user}
  - {name: user, from: cookie:user}
policies:
  - {name: p, limit: 1}
  - {name: p, limit: 2}
