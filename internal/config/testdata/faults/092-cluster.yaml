listeners: [{name: web, address: ":8000"}]
cluster: {enabled: true, name: "a b", bind: "0.0.0.0:7946", advertise: "here", join: ["a b"], interval: 1ms}
redis: {addresses: ["127.0.0.1"], prefix: "a{b}", timeout: 0s}
policies:
  - {name: a, limit: 1, on_outage: open}
  - {name: b, limit: 100000000000000, scope: cluster}
