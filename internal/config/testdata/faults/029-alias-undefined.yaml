listeners: [{name: web, address: ":8000"}]
shutdown_timeout: *wait
