listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: user, from: "jwt:sub"}
  - {name: plan, from: "jwt:plan", default: free}
jwt: {issuer: "https://login.example.com", refresh: 1m}
