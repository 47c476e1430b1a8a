listeners: [{name: web, address: ":8000"}]
pools:
  - name: plain
    endpoints: [{address: "127.0.0.1:1"}]
    health: {active: {grpc: {}}}
  - name: chosen
    protocol: auto
    tls: {enabled: true}
    endpoints: [{address: "127.0.0.1:1"}]
    health: {active: {grpc: {service: shop.Cart}}}
  - name: both
    protocol: h2c
    endpoints: [{address: "127.0.0.1:1"}]
    health: {active: {path: /healthz, grpc: {service: ""}}}
  - name: statuses
    protocol: h2c
    endpoints: [{address: "127.0.0.1:1"}]
    health: {active: {grpc: {service: ""}, expect: "200"}}
  - name: misspelt
    protocol: h2c
    endpoints: [{address: "127.0.0.1:1"}]
    health: {active: {grpc: {services: ""}}}
    retry: {on: [grpc-unavailble, grpc-ok]}
routes: [{name: all, pool: plain}]
