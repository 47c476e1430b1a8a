listeners:
  - name: web
  - address: ":8001"
pools:
  - demo: {}
dimensions: [{name: a}]
routes:
  - pool: x
    match: {headers: [{value: "1"}]}
    request: {set: [{value: x}]}
policies: [{name: p}]
