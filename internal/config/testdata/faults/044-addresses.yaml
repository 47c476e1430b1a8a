listeners:
  - {name: a, address: "8000"}
  - {name: b, address: localhost}
  - {name: c, address: "::1:8000"}
  - {name: d, address: "http://0.0.0.0:80/"}
  - {name: e, address: ":99999"}
  - {name: f, address: "999.1.1.1:80"}
  - {name: g, address: ":http"}
admin: {address: "somewhere"}
