listeners: [{name: web, address: ":8000"}]
pools: [{name: up, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: a, pool: up}]
backpressure: {degrade: [{at: 0.8}, {at: 0.9, serve_stale: true}]}
