listeners: [{name: web, address: ":8000"}]
shaping: [{name: a, download: 10MB, upload: 1023, burst: 512, guarantee: -1, total_download: 2TiB, total_upload: 1.5MiB}]
