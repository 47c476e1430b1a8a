# The objects of teams that come from ingress-nginx. TestGatewayAPIMigration has the right result for each.
apiVersion: v1
kind: ConfigMap
metadata: {name: public}
data:
  config.yaml: |
    route_settings:
      gzip: {compress: {enabled: true}}
      uploads: {body: 1GiB, timeout: 5m}
      office: {allow: [192.0.2.0/24]}
      real-ip: {request: {set: [{name: X-Real-IP, value: "${client_ip}"}]}}
---
apiVersion: weir.dev/v1alpha1
kind: Policy
metadata: {name: defaults}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: public}]
  use: [gzip, real-ip]
  body: 1MiB
  max: {body: 20MiB}
---
apiVersion: weir.dev/v1alpha1
kind: Policy
metadata: {name: office}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: public, sectionName: office}]
  use: [office]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: vhost}
spec:
  parentRefs: [{name: public}]
  hostnames: [vhost.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
      filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Host, value: inner.test}]}}]
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {value: /keep}}]
      filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Connection, value: keep-alive}]}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cors}
spec:
  parentRefs: [{name: public}]
  hostnames: [cors.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
      filters: [{type: CORS, cors: {allowOrigins: ["*"], allowCredentials: true}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: git}
spec:
  parentRefs: [{name: public}]
  hostnames: [git.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {value: /admin}}]
      name: admin
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {value: /admin/help}}]
---
apiVersion: weir.dev/v1alpha1
kind: Policy
metadata: {name: admin}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: git, sectionName: admin}]
  allow: [192.0.2.1]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: redirect}
spec:
  parentRefs: [{name: public}]
  hostnames: [redirect.test]
  rules:
    - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: uploads}
spec:
  parentRefs: [{name: public}]
  hostnames: [uploads.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
---
apiVersion: weir.dev/v1alpha1
kind: Policy
metadata: {name: uploads}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: uploads}]
  use: [uploads]
  buffer_requests: true
  allow: [0.0.0.0/0]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: solver}
spec:
  parentRefs: [{name: public}]
  hostnames: [solver.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {type: Exact, value: /.well-known/acme-challenge/token}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: capture}
spec:
  parentRefs: [{name: public}]
  hostnames: [capture.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {type: RegularExpression, value: "(?i)/old(/|$)(.*).*"}}]
      filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /$2}}}]
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {value: /api}}]
      filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: sticky}
spec:
  parentRefs: [{name: public}]
  hostnames: [sticky.test]
  rules:
    - backendRefs: [{name: sessions, port: 80}]
      sessionPersistence: {type: Cookie, cookie: {name: s}}
    - backendRefs: [{name: carts, port: 80}]
      matches: [{path: {value: /cart}}]
---
apiVersion: weir.dev/v1alpha1
kind: Policy
metadata: {name: carts}
spec:
  targetRefs: [{group: "", kind: Service, name: carts}]
  balance: round_robin
  affinity_cookie: {}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: quiet}
spec:
  parentRefs: [{name: public}]
  hostnames: [quiet.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
      timeouts: {request: 10h}
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {value: /zero}}]
      timeouts: {request: 0s}
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {value: /backend}}]
      timeouts: {backendRequest: 1h}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: chat}
spec:
  parentRefs: [{name: public}]
  hostnames: [chat.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
      matches: [{path: {value: /old}}]
    - backendRefs: [{name: app, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: grpc}
spec:
  parentRefs: [{name: public}]
  hostnames: [grpc.test]
  rules:
    - backendRefs: [{name: app, port: 80}]
