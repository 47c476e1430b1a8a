listeners: [{name: web, address: ":8000"}]
routes: [{name: all, respond: {body: ok}}]
policies:
  - {name: a, limit: 1, window: never, status: 402}
  - {name: b, limit: 1, former_names: [a, b, old], on_lost_gateway: wait}
  - {name: c, limit: 1, former_names: [old, "x y"]}
  - {name: d, limit: 1, former_names: [e, f, g, h]}
