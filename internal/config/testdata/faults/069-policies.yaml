listeners: [{name: web, address: ":8000"}]
routes: [{name: a, respond: {}}]
policies:
  - {name: a, limit: 0}
  - {name: b, limit: 10, window: 0s}
  - {name: c, limit: 10, burst: 0}
  - {name: d, limit: 10, dimensions: [ip, ip], routes: [a, a]}
  - {name: e, limit: -1}
  - {name: f, limit: 10, when: "request.method"}
  - {name: g, limit: 1, window: 8760h, burst: 1000}
