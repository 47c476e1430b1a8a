listeners: [{name: web, address: ":8000"}]
admin: {address: ":8080"}
