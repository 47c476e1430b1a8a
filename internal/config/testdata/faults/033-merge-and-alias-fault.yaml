listeners: [{name: web, address: ":8000"}]
pools:
  - &a {name: a, demo: {}, breaker: {half_open: 0}}
  - {<<: *a, name: b, hash_on: nobody}
  - {<<: [*a], name: b}
