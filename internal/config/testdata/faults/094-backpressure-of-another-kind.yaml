listeners: [{name: web, address: ":8000"}]
backpressure: [queue]
shaping: {download: 10MiB}
