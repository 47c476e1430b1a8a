auth:
  issuers:
    - {name: a, issuer: "http://login.example.com"}
    - {name: a, issuer: a, secret: short}
dimensions: [{name: paying, from: 'expr: plan == "free" ? "no" : "yes"'}]
plans: [{name: free}]
routes:
  - {name: a, respond: {}, auth: {require: [apikey, mtls]}}
  - {name: b, respond: {}, auth: {require: [key], anonymous_plan: free, default_plan: fre, scopes: [read write]}}
  - {name: c, respond: {}, auth: {require: [basic, forward], scopes: [read], key: {header: X-Key}}}
  - {name: d, respond: {}, auth: {require: [jwt], jwt: {issuers: [b]}}}
  - {name: e, respond: {}, auth: {require: [basic], basic: {file: no-such-file, realm: 'a "b"'}}}
  - name: f
    respond: {}
    auth: {require: [forward], forward: {url: "auth:4180", response_headers: [Weir-Customer, Content-Length]}}
  - {name: g, respond: {}, match: {when: 'customer == "acme"'}}
  - {name: h, respond: {}, match: {when: 'paying == "yes"'}, cache: {shared: true}}
listeners: [{name: web, address: ":8000"}]
