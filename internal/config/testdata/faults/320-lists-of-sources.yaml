listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: a, from: []}
  - {name: b, from: ["form:email", "form:email", client_ip, "json:", "form:"]}
  - {name: c, from: "form:tags[]"}
  - {name: d, from: client_ip, normalize: true}
  - {name: customer, from: "header:x-customer", normalize: true}
  - {name: e, from: "form:e", normalize: true, default: Other}
  - {name: f, from: "form:f", normalize: true, default: other, values: [small, Large]}
  - {name: g, from: [{form: email}, "json:email"]}
