listeners: [{name: web, address: ":8000"}]
cache: {max_size: 1000, size: 5MiB}
pools: [{name: api, demo: {}}]
routes: [{name: a, pool: api, cache: {enabled: yes, stale: 1m, max_object: 64MiB}}]
