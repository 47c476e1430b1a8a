listeners: [{name: web, address: ":8000"}]
routes: [{name: files, respond: {}}]
dimensions: [{name: tenant, from: header:x-tenant}]
shaping: [{name: a, routes: [flies, files, files], by: tenat, download: 1MiB}]
