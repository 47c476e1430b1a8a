listeners: [{name: web, address: ":8000"}]
compress: {max_memory: 1MiB}
pools: [{name: api, demo: {}}]
routes:
  - {name: a, pool: api, compress: {enabled: true, algorithms: [gzip, deflate, gzip, brotli, identity, GZIP], types: [text, "*/*", text/html], level: best, min_size: -1}}
  - {name: b, respond: {status: 204}, compress: {enabled: true}}
  - {name: c, pool: api, compress: {enabled: true, algorithms: [], types: []}}
  - {name: d, pool: api, compress: true}
