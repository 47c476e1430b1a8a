listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: key, from: header:x-key}
  - {name: key, from: header:x-other}
  - {name: method, from: header:x-method}
