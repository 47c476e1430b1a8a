http:
  routers:
    api: {rule: "PathPrefix(`/`)", middlewares: [weir], service: api}
  middlewares:
    weir:
      forwardAuth:
        address: http://127.0.0.1:8081
        trustForwardHeader: false
        authResponseHeadersRegex: ^(Weir-|X-Api-Key$)
  services:
    api: {loadBalancer: {servers: [{url: "http://127.0.0.1:3000"}]}}
