listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
routes:
  - {name: a}
  - {name: b, pool: api, respond: {}}
  - {name: c, pool: api, split: [{pool: api, weight: 1}], redirect: {to: /}}
  - {name: d, pool: ""}
