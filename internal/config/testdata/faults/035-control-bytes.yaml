listeners: [{name: web, address: ":8000"}]
node: {name: "ab"}
shutdown_timeout: 5s
