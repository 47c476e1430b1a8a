listeners: [{name: web, address: ":8000"}]
routes: [{name: files, respond: {}}]
shaping:
  - {name: a, routes: [files], download: 1MiB}
  - {name: b, upload: 1MiB}
