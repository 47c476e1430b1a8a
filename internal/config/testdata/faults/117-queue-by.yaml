listeners: [{name: web, address: ":8000"}]
dimensions: [{name: tenant, from: header:x-tenant}]
backpressure: {queue: {by: tennant}}
