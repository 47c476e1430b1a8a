# Policies on a Gateway, routes, rules and Services.
kind: GatewayClass
metadata: {name: weir}
spec: {controllerName: weir.dev/gateway-controller}
---
kind: ConfigMap
metadata: {namespace: shop, name: parameters}
data:
  config.yaml: |
    dimensions: [{name: tenant, from: "header:x-tenant"}]
    route_settings:
      office: {allow: [10.0.0.0/8]}
      small: {body: 1KiB}
---
kind: Gateway
metadata: {namespace: shop, name: public}
spec:
  gatewayClassName: weir
  listeners: [{name: http, port: 80, protocol: HTTP}]
  infrastructure: {parametersRef: {group: "", kind: ConfigMap, name: parameters}}
---
kind: HTTPRoute
metadata: {namespace: shop, name: orders}
spec:
  parentRefs: [{name: public}]
  rules:
    - {name: export, matches: [{path: {value: /export}}, {path: {value: /dump}}], backendRefs: &orders [{name: orders, port: 80}]}
    - {name: admin, matches: [{path: {value: /admin}}], backendRefs: *orders}
    - {name: rest, backendRefs: *orders}
---
kind: HTTPRoute
metadata: {namespace: shop, name: carts}
spec: {parentRefs: [{name: public}], hostnames: [carts.example.com], rules: [{backendRefs: [{name: orders, port: 80}]}]}
---
kind: Policy
metadata: {namespace: shop, name: gateway}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: public}]
  limits: [{name: flood, dimensions: [ip], limit: 1000}]
  priority: low
  use: [small]
---
kind: Policy
metadata: {namespace: shop, name: routes}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: orders}, {group: gateway.networking.k8s.io, kind: HTTPRoute, name: carts}]
  limits: [{name: all, limit: 100, window: 1m}, {name: tenant, parent: all, dimensions: [tenant], limit: 10%}]
  priority: high
---
kind: Policy
metadata: {namespace: shop, name: younger}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: carts}]
  priority: critical
---
kind: Policy
metadata: {namespace: shop, name: rule}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: orders, sectionName: export}, {group: gateway.networking.k8s.io, kind: HTTPRoute, name: orders, sectionName: gone}]
  limits: [{name: exports, algorithm: concurrency, limit: 2, scope: local}]
  priority: normal
  use: [office]
---
kind: Policy
metadata: {namespace: shop, name: broken}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: orders, sectionName: admin}]
  limits: [{name: a, limit: 5, window: 1 minute, dimensions: [tenat, shopper]}]
---
kind: Policy
metadata: {namespace: shop, name: orphan}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: gone}]
  limits: [{name: a, limit: 1}]
---
kind: Policy
metadata: {namespace: shop, name: service}
spec:
  targetRefs: [{group: "", kind: Service, name: orders}]
  connections: {max: 20, queue: 100}
---
kind: Policy
metadata: {namespace: shop, name: port}
spec:
  targetRefs: [{group: "", kind: Service, name: orders, sectionName: http}]
  connections: {max: 4}
---
{kind: Service, metadata: {namespace: shop, name: orders}, spec: {ports: [{name: http, port: 80}]}}
---
{kind: Policy, metadata: {namespace: shop, name: staff}, spec: {use: [office]}}
---
kind: HTTPRoute
metadata: {namespace: shop, name: required}
spec:
  parentRefs: [{name: public}]
  hostnames: [staff.example.com]
  rules:
    - {name: found, backendRefs: &orders [{name: orders, port: 80}], filters: [{type: ExtensionRef, extensionRef: {group: weir.dev, kind: Policy, name: staff}}]}
    - {name: deleted, backendRefs: *orders, filters: [{type: ExtensionRef, extensionRef: {group: weir.dev, kind: Policy, name: gone}}]}
    - {name: foreign, backendRefs: *orders, filters: [{type: ExtensionRef, extensionRef: {group: example.com, kind: Login, name: staff}}]}
---
kind: Policy
metadata: {namespace: shop, name: renamed}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: carts, sectionName: admin}]
  use: [office]
