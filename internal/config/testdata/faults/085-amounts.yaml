listeners: [{name: web, address: ":8000"}]
policies:
  - {name: root, limit: 100}
  - {name: a, parent: root, limit: 0%}
  - {name: b, parent: root, limit: 101%}
  - {name: c, parent: root, limit: -5%}
  - {name: d, parent: root, limit: 5 %}
  - {name: e, parent: root, limit: 5 percent}
  - {name: f, limit: 100/s}
  - {name: g, limit: 1_000}
  - {name: h, limit: 1e3}
  - {name: i, limit: 2000000000000000}
  - {name: j, limit: 99999999999999999999}
  - {name: k, limit: [1, 2]}
  - {name: l, limit: lots, burst: 10%%}
  - {name: m, limit: 5, overrides: [{when: "true", limit: 0}, {when: "true", limit: 1, burst: 0}, 7]}
  - {name: n, limit: 5, overrides: {when: "true", limit: 1}}
