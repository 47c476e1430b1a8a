listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: a, from: "client_ip:33"}
  - {name: b, from: "client_ip:24,129"}
  - {name: c, from: "client_ip:"}
  - {name: d, from: "client_ip:/24"}
  - {name: e, from: "client_ip:24,"}
  - {name: f, from: "client_ip:24,56,1"}
  - {name: g, from: "client_ip:-1"}
  - {name: ok, from: "client_ip: 0, 128"}
