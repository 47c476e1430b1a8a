listeners: [{name: web, address: ":8000"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
pools: [{name: api, demo: {}}]
routes:
  - {name: a, pool: api, rewrite: {method: post}}
  - {name: b, pool: api, rewrite: {method: POTS}}
  - {name: c, pool: api, rewrite: {method: HEAD}}
  - {name: d, pool: api, rewrite: {method: "PO ST"}}
  - {name: e, pool: api, rewrite: {method: TRACE}}
  - {name: f, pool: api, rewrite: {method: POST}, cache: {enabled: true}}
  - {name: g, pool: api, rewrite: {query: {set: [{value: x}, {name: a, value: "${tenat}"}], add: [{name: b, value: "${"}], remove: [""], rename: []}}}
