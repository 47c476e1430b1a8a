listeners: [{name: web, address: ":8000"}]
cache: {enabled: true, max_size: 64MiB}
pools: [{name: api, demo: {}}]
routes:
  - {name: a, pool: api, cache: {enabled: true, key: [tenant, ip, ip], tags: surrogate-key}}
  - {name: b, respond: {status: 204}, cache: {enabled: true}}
  - {name: c, pool: api, match: {methods: [POST]}, cache: {enabled: true, max_object: 64MiB}}
  - {name: d, pool: api, cache: {enabled: true, tags: "header:a b", ttl: -1s}}
  - {name: e, pool: api, cache: true}
  - {name: f, pool: api, cache: {enabled: true, max_object: 24MiB}}
