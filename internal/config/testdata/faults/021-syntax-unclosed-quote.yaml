listeners: [{name: web, address: ":8000"}]
node:
  name: "gateway
shutdown_timeout: 5s
