{kind: GatewayClass, metadata: {name: weir}, spec: {controllerName: weir.dev/gateway-controller}}
---
# The listener with a filter serves nothing, and its requests don't reach the other listener's routes.
kind: Gateway
metadata: {namespace: shop, name: filtered}
spec:
  gatewayClassName: weir
  listeners:
    - {name: open, port: 80, protocol: HTTP}
    - name: staff
      port: 80
      protocol: HTTP
      hostname: staff.example.com
      filters: {requests: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: sso, port: 80}, http: {}}}]}
---
{kind: Service, metadata: {namespace: shop, name: app}, spec: {ports: [{port: 80}]}}
---
kind: HTTPRoute
metadata: {namespace: shop, name: app}
spec: {parentRefs: [{name: filtered}], rules: [{backendRefs: [{name: app, port: 80}]}]}
---
# This Gateway gets no load balancer.
kind: Gateway
metadata: {namespace: shop, name: private}
spec:
  gatewayClassName: weir
  addresses: [{routability: Cluster}]
  listeners: [{name: http, port: 80, protocol: HTTP}]
