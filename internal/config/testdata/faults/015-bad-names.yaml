listeners: [{name: web, address: ":8000"}]
pools: [{name: my api, demo: {}}]
routes: [{name: "a/b", pool: my api}]
dimensions:
  - {name: API-Key, from: header:x}
  - {name: 2nd, from: header:y}
  - {name: if, from: header:z}
policies: [{name: größe, limit: 1}]
