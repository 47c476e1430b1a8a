listeners: [{name: web, address: ":8443", tls: true}]
tls:
  acme:
    enabled: true
    domains: [example.com]
    eab: {hmac_key: "not base64"}
