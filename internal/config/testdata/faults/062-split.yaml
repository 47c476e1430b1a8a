listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
routes:
  - {name: a, split: [{pool: api, weight: 0}]}
  - {name: b, split: []}
  - {name: c, split: [{pool: api, weight: 1}, {pool: api, weight: 2}]}
  - {name: d, split: [{weight: 1}]}
  - {name: e, split: [{pool: api, weight: heavy}]}
