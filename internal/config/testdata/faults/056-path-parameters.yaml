listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: a, from: "path:team"}
  - {name: b, from: "path:"}
  - {name: c, from: "path:1"}
  - {name: customer, from: "path:org"}
  - {name: org, from: "path:org", values: [Acme]}
  - {name: upper, from: "expr: org + '!'"}
routes:
  - {name: orgs, match: {path: "/orgs/{org}/*", when: 'upper == "a!"'}, respond: {}}
