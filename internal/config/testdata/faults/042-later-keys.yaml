listeners: [{name: web, address: ":8000", http3: true}]
pools: [{name: api, demo: {}}]
tls: {acme: {storage: redis}}
routes:
  - {name: a, pool: api, fallback: {on: [shed], pool: api}}
