listeners: [{name: web, address: ":8000"}]
routes:
  - {name: a, respond: {}, priority: {default: high}}
  - {name: b, respond: {}, priority: {from: high}}
  - {name: c, respond: {}, priority: {from: client_ip}}
  - {name: d, respond: {}, priority: {from: "haeder:x-priority"}}
  - {name: e, respond: {}, priority: {from: "header:x priority", default: usual}}
  - {name: f, respond: {}, priority: {from: "jwt:priority"}}
  - {name: g, respond: {}, priority: {from: "expr: tenant"}}
  - {name: h, respond: {}, priority: {form: "header:x-priority"}}
  - {name: i, respond: {}, priority: {from: x-priority}}
