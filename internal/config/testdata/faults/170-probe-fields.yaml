listeners: [{name: web, address: ":8000"}]
pools:
  - name: api
    endpoints: [{address: "127.0.0.1:9001"}]
    health:
      active:
        path: /healthz
        host: http://app.test/
        headers:
          - {name: Host, value: app.test}
          - {name: connection, value: close}
          - {name: "x y", value: "a\nb"}
          - {name: x-user, value: "${ip}"}
  - name: calls
    protocol: h2c
    endpoints: [{address: "127.0.0.1:9002"}]
    health: {active: {grpc: {}, host: "[::1]:81", headers: [{name: content-type, value: text/plain}]}}
  - name: unprobed
    endpoints: [{address: "127.0.0.1:9003"}]
    health: {active: {host: my_app}}
  - name: plain
    protocol: h2c
    endpoints: [{address: "127.0.0.1:9004"}]
    health: {active: {grpc: {}, scheme: http}}
routes: [{name: all, pool: api}]
