listeners: [{name: web, address: ":8000"}]
trusted_proxies: 10.0.0.0/8
routes: [{name: a, respond: {}, match: {methods: GET}}]
