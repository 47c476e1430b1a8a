listeners: [{name: web, address: ":8000"}]
trusted_proxies: [10.0.0.1, 10.0.0.1/8, "fd00::1", 300.0.0.0/8, "10.0.0.0/33", lb.internal]
