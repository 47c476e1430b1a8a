listeners: [{name: web, address: ":8443", tls: true}]
tls:
  acme:
    enabled: true
    domains: ["*.example.com", "*.*.example.com"]
    dns: {nameserver: ns1.example.com, key_secret: "not base64", check_servers: [192.0.2.1]}
