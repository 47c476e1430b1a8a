listeners: [{name: web, address: ":8000"}]
pools:
  - name: a
  - {name: b, endpoints: []}
  - {name: c, demo: {}, endpoints: [{address: "10.0.0.1:80"}]}
  - {name: d, endpoint: [{address: "10.0.0.1:80"}]}
