listeners: [{name: web, address: ":8000"}]
routes:
  - name: a
    respond: {body: ok}
    cors:
      origins: ["*", app.test, "https://app.test/", "https://app.test:443", "https://a*.test", "https://*.app.test", "capacitor://localhost"]
      methods: ["GET, PUT"]
      credentials: true
  - {name: b, respond: {body: ok}, cors: {origins: []}}
  - {name: c, respond: {body: ok}, cors: {origins: ["*"]}, response: {set: [{name: Access-Control-Allow-Origin, value: "*"}]}}
