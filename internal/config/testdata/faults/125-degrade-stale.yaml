listeners: [{name: web, address: ":8000"}]
backpressure: {degrade: [{at: 0.8, serve_stale: true}, {at: 0.9, disable: [mirror], serve_stale: yes}], global: on}
