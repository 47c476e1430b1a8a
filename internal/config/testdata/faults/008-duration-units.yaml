listeners: [{name: web, address: ":8000"}]
shutdown_timeout: 10
pools:
  - name: api
    demo: {}
    slow_start: 1d
    health: {active: {interval: 2 seconds, timeout: 500msec}, passive: {eject: -5s}}
    timeout: {response_header: soon, total: 1.5}
policies: [{name: m, limit: 5, window: month}]
