listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
routes:
  - name: a
    pool: api
    match:
      hosts: ["https://example.com", "*", "a.*.com", "example.com:80"]
      path: users/*
      methods: [get, "PO ST", GTE]
      headers: [{name: "x y"}, {name: a, value: "1", regex: "1"}, {name: b, regex: "("}]
      query: [{name: q, regex: "[a"}]
      when: request.method = "GET"
  - {name: b, pool: api, match: {path: "~(", when: "tenant == 'x'"}}
  - {name: c, pool: api, match: {path: /a/../b, when: request.path}}
