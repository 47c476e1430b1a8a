listeners: [{name: web, address: ":8000"}]
shaping: [{name: a, download: 10MiB, total_download: 1MiB, total_upload: 1MiB}]
