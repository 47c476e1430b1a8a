listeners: [{name: web, address: ":8000"}]
pools:
  - {name: api, endpoints: [{address: "10.0.0.1:80"}], balance: maglev, hash_on: tennant}
dimensions: [{name: tenant, from: header:x-tenant}]
routes:
  - {name: a, pool: apy}
  - {name: b, split: [{pool: canary, weight: 1}]}
  - {name: c, pool: api, mirror: {pool: shadow}, fallback: {on: [timeout], pool: ap}}
policies:
  - {name: p, limit: 1, dimensions: [tenant, user], routes: [a, d]}
