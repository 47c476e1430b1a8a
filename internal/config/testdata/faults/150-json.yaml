listeners: [{name: web, address: ":8000"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
pools: [{name: api, demo: {}}]
routes:
  - name: a
    pool: api
    request:
      json:
        max: 1GiB
        remove: ["", a., "a[x]"]
        rename: [{path: a, to: a}, {path: "a[]", to: b}, {path: c}]
        set:
          - {path: a}
          - {path: b, value: x, json: "1"}
          - {path: c, json: "{"}
          - {path: d, value: "${tenent}"}
          - {value: x}
    response: {json: {remov: [a]}}
  - {name: b, respond: {status: 204}, response: {json: {remove: [a]}}}
  - {name: c, pool: api, request: {set: [{name: Accept-Encoding, value: gzip}], add: [{name: range, value: bytes=0-1}]}, response: {json: {remove: [a]}}}
