listeners: [{name: web, address: ":8000"}]
pools: [{name: up, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: a, pool: up, cache: {enabled: true, heuristic: 10%, ttl: 1m, ignore_client: maybe, stale_under_load: -1s}}, {name: b, pool: up, cache: {heuristic: 101%}}]
backpressure: {degrade: [{at: 0.8}, {at: 0.9, serve_stale: true}]}
