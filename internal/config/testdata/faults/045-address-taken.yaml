admin: {address: "127.0.0.1:9000"}
listeners:
  - {name: a, address: ":8000"}
  - {name: b, address: "127.0.0.1:8000"}
  - {name: c, address: ":9000"}
  - {name: d, address: "127.0.0.2:8001"}
  - {name: e, address: "127.0.0.3:8001"}
