listeners:
  name: web
pools:
  - name: api
    demo: {}
    retry: 3
    breaker: {failure_threshold: ten, half_open: 1_000}
    health: {active: {path: [/healthz]}}
routes: all
policies:
  - just-a-name
  -
node: {name: {first: a}}
