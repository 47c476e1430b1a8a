listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
routes:
  - {name: a, pool: api, compress: {enabled: true}, response: {set: [{name: X-A, value: a}, {name: Content-Encoding, value: gzip}], add: [{name: content-encoding, value: br}], remove: [vary, content-Encoding]}}
  - {name: b, pool: api, response: {remove: [content-encoding], json: {remove: [a]}}}
  - {name: c, pool: api, request: {json: {remove: [a]}}, response: {remove: [content-encoding]}}
