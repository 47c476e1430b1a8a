listeners: [{name: web, address: ":8000"}]
shaping:
  - {name: a, download: 1MiB}
  - {name: b, upload: 1MiB}
