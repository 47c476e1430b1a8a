listeners: [{name: web, address: ":8000"}]
cluster: {max_wait: 11s}
policies:
  - {name: a, limit: 1, shared_count: true}
  - {name: b, limit: 1, algorithm: fixed_window, window: 30s, shared_count: true}
  - name: c
    limit: 1
    overrides:
      - {name: gold, when: ip == "::1", limit: 2}
      - {name: gold, when: ip == "::2", limit: 2}
      - {name: gold plan, when: ip == "::3", limit: 2}
