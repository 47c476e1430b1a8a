listeners: [{name: web, address: ":8000"}]
shaping:
  - {download: 1MiB, routes: [a]}
  - {name: "a b", download: 1MiB, routes: [b]}
  - {name: c, download: 1MiB, routes: [c]}
  - {name: c, download: 1MiB, routes: [d]}
routes: [{name: a, respond: {}}, {name: b, respond: {}}, {name: c, respond: {}}, {name: d, respond: {}}]
