listeners: [{name: web, address: ":8000"}]
pools:
  - {name: a, demo: {}, retry: &r {attempts: 7}}
  - {name: b, demo: {}, retry: *r}
