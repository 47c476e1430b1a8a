listeners: [{name: web, address: ":8000"}]
shutdown_timeout: 5s
headers:
  legacy: true
  reason: false
  legacy: false
shutdown_timeout: 6s
