listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 1, when: 'tennant == "a"', cost: request.method, settle: "response.bdy"}
  - {name: b, limit: 1, overrides: [{when: "", limit: 5}, {limit: 5}, {when: "1 + 1", limit: 5}, {when: "true"}]}
  - {name: c, limit: 1, cost: -1}
  - {name: d, limit: 1, cost: 2000000000}
  - {name: e, limit: 1, cost: 1.5}
  - {name: f, limit: 1, cost: ""}
  - {name: told-once, parent: a}
  - {name: ok, limit: 1, cost: 0}
