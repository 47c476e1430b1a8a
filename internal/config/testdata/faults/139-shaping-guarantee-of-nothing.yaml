listeners: [{name: web, address: ":8000"}]
shaping: [{name: a, download: 10MiB, upload: 1MiB, guarantee: 1MiB}]
