listeners: [{name: web, address: ":8000"}]
routes: [{name: a, respond: {}}, {name: b, respond: {}}, {name: c, respond: {}}, {name: d, respond: {}}, {name: e, respond: {}}]
shaping:
  - {name: a, routes: [a], download: 100MiB, burst: 1KiB}
  - {name: b, routes: [b], download: 1MiB, upload: 10MiB, burst: 102KiB}
  - {name: c, routes: [c], upload: 64GiB, burst: 655MiB}
  - {name: just-enough, routes: [d], download: 100MiB, burst: 1MiB}
  - {name: told-once, routes: [e], download: 100MiB, burst: 1B}
