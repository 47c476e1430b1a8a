listeners: [{name: web, address: ":8000"}]
routes: [{name: a, pool: api}]
