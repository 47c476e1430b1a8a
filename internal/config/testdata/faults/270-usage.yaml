listeners: [{name: web, address: ":8000"}]
dimensions: [{name: tenant, from: "header:x-tenant", secret: true}, {name: day, from: "query:day"}]
cluster: {enabled: true}
usage:
  by: [tenant, tenant, tenent, route, day]
  units: tokens
  timezone: Berlin
  hash: [ip]
  keep: {days: 48h}
