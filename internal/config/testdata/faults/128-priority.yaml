listeners: [{name: web, address: ":8000"}]
routes:
  - {name: a, respond: {}, priority: urgent}
  - {name: b, respond: {}, priority: hihg}
  - {name: c, respond: {}, priority: 1}
  - {name: d, respond: {}, priority: [high]}
  - {name: e, respond: {}, priority: ""}
