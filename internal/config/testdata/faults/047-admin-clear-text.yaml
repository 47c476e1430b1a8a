listeners: [{name: web, address: ":8000"}]
admin: {address: "10.0.0.1:8080", tokens: [{name: ops, token: 0123456789abcdef}]}
