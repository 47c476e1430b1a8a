listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: ip, from: client_ip}
  - {name: query, from: query:q}
  - {name: ok, from: header:x}
