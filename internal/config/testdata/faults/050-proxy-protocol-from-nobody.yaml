listeners: [{name: web, address: ":8000", proxy_protocol: true}]
