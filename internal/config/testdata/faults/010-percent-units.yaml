listeners: [{name: web, address: ":8000"}]
pools:
  - name: api
    demo: {}
    health: {panic: 0.3, passive: {error_rate: 50, max_eject: 150%}}
    retry: {budget: a fifth}
telemetry: {access_log: {sample: -5%}}
