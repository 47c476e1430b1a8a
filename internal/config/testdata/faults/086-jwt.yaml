listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: a, from: "jwt:sub"}
  - {name: b, from: "jwt:"}
  - {name: c, from: jwt}
jwt: {header: "x y", jwks_file: testdata/none.json, jwks_url: "http://login.example.com/keys", refresh: 1s, secret: short, jwks: x}
