listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
routes:
  - {name: a, pool: api, rewrite: {strip_prefix: v1, prefix: "/a b", regex: "(", host: "http://x"}}
  - {name: b, pool: api, rewrite: {regex: "^/u/([0-9]+)", to: "/users/$2/${id}"}}
  - {name: c, pool: api, rewrite: {to: /x}}
