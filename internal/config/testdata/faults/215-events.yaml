listeners: [{name: web, address: ":8000"}]
routes: [{name: ok, respond: {status: 200}}]
events:
  kafka: {brokers: [kafka], topic: "a b", types: [limit], password: sesame}
  webhooks:
    - {name: ops, url: hooks.example.com/sesame, secret: sesame}
    - {name: ops, url: "https://hooks.example.com", ca: missing.pem}
