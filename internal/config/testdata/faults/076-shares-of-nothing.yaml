listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 5%}
  - {name: b, limit: 10, burst: 50%}
  - {name: c, limit: 10, overrides: [{when: "true", limit: 20%}, {when: "true", limit: 5, burst: 30%}]}
  - {name: d, limit: 5%, parrent: a}
  - {name: e, parent: ""}
