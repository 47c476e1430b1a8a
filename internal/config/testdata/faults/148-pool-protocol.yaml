listeners: [{name: web, address: ":8000"}]
pools:
  - {name: a, protocol: h2, endpoints: [{address: "127.0.0.1:9001"}]}
  - {name: b, protocol: h2c, tls: {enabled: true}, endpoints: [{address: "127.0.0.1:9001"}]}
routes: [{name: a, pool: a}]
