listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
dimensions: [{name: tenant, from: header:x-tenant}]
routes:
  - name: a
    pool: api
    request:
      set:
        - {name: Host, value: api.internal}
        - {name: "x tenant", value: x}
        - {name: x-tenant, value: "${tennant}"}
        - {name: x-open, value: "${tenant"}
        - {name: x-line, value: "a\r\nb"}
      add: [{name: content-length, value: "0"}]
      remove: [connection, "", transfer-encoding]
    response:
      set: [{name: x-a, value: "${SECRET_THING}"}, {name: x-b, value: "${whatever_that_is}"}]
