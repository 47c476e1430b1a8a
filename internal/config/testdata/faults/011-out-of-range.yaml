listeners:
  - name: web
    address: ":8000"
    limits: {connections: 0, ipv6_prefix: 129, header_bytes: 10, header_timeout: 0s, headers: 99999999999999999999}
pools:
  - name: api
    endpoints: [{address: "10.0.0.1:80", weight: 1001}, {address: "10.0.0.2:80", weight: 0}]
    retry: {attempts: 9}
    health: {active: {rise: 0}}
routes: [{name: r, respond: {status: 99}}]
