listeners: [{name: web, address: ":8000"}]
pools: &p
  - name: api
    demo: {}
    tls: *p
    health: &h {active: *h}
