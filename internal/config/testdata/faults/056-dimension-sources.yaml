listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: a, from: "heeder:x"}
  - {name: b, from: "header:"}
  - {name: c, from: "header:x y"}
  - {name: d, from: "host:x"}
  - {name: e, from: session}
  - {name: f, from: "expr: request.path + 1"}
  - {name: g, from: "expr: later_one"}
  - {name: later_one, from: "expr: size(request.path)"}
  - {name: h, from: "cert:cn"}
  - {name: i, from: clientip}
