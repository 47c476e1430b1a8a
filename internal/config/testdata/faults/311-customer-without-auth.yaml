listeners: [{name: web, address: ":8000"}]
policies:
  - {name: a, limit: 5, dimensions: [customer]}
routes: [{name: all, respond: {}}]
