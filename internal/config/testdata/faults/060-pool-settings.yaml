listeners: [{name: web, address: ":8000"}]
pools:
  - name: a
    endpoints: [{address: "10.0.0.1:80"}]
    balance: ring_hash
    tls: {ca: testdata/pki/a.pem, server_name: "a b", cert: testdata/pki/a.pem}
    health: {active: {path: healthz, expect: 2xx}}
    breaker: {timeout: 10m}
    retry: {on: [conect, "200", 5xx, "503"]}
    connections: {max: 10, idle: 20}
  - name: b
    endpoints: [{address: "10.0.0.1:80"}]
    health: {active: {path: "/a b", expect: 399-200}}
