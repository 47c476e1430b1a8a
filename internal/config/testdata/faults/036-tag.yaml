listeners: [{name: web, address: ":8000"}]
node: {name: !!binary aGVsbG8=}
shutdown_timeout: !wait 5s
