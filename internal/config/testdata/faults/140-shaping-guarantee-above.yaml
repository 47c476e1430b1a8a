listeners: [{name: web, address: ":8000"}]
shaping: [{name: a, download: 10MiB, upload: 1MiB, guarantee: 2MiB, total_download: 100MiB, total_upload: 10MiB}]
