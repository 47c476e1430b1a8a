# Filters, timeouts, retries and weights.
kind: GatewayClass
metadata: {name: weir}
spec: {controllerName: weir.dev/gateway-controller}
---
kind: Gateway
metadata: {namespace: shop, name: public}
spec:
  gatewayClassName: weir
  listeners: [{name: http, port: 80, protocol: HTTP}, {name: second, port: 8080, protocol: HTTP}]
---
kind: HTTPRoute
metadata: {namespace: shop, name: orders}
spec:
  parentRefs: [{name: public}]
  rules:
    - name: headers
      backendRefs: &orders [{name: orders, port: 80}]
      filters:
        - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: A, value: "${HOME}"}, {name: a, value: ignored}], remove: [B]}}
        - {type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: C, value: "${ip}"}]}}
    - name: prefix
      matches: [{path: {value: /old/}}]
      backendRefs: *orders
      filters: [{type: URLRewrite, urlRewrite: {hostname: inner, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new/}}}]
    - name: whole
      backendRefs: *orders
      filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /$1}}}]
    - name: move
      matches: [{path: {value: /old}}]
      filters: [{type: RequestRedirect, requestRedirect: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}]
    - name: secure
      filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301, path: {type: ReplaceFullPath, replaceFullPath: /login}}}]
    - name: mirrors
      backendRefs: *orders
      filters:
        - {type: RequestMirror, requestMirror: {backendRef: {name: canary, port: 80}, fraction: {numerator: 1, denominator: 3}}}
        - {type: RequestMirror, requestMirror: {backendRef: {name: orders, port: 80}}}
        - {type: RequestMirror, requestMirror: {backendRef: {name: missing, port: 80}}}
    - name: cors
      backendRefs: *orders
      filters: [{type: CORS, cors: {allowOrigins: ["https://*.example.com:443"], allowCredentials: true, maxAge: 1728000}}]
    - name: cors-for-all
      backendRefs: *orders
      filters: [{type: CORS, cors: {allowOrigins: ["*"], allowCredentials: true}}]
    - {name: timeout, backendRefs: *orders, timeouts: {request: 1h30m}}
    - {name: retry, backendRefs: *orders, timeouts: {backendRequest: 2s}, retry: {codes: [503, 500], attempts: 20, backoff: 100ms}}
    - name: weights
      backendRefs:
        - {name: orders, port: 80, weight: 70}
        - {name: orders, port: 80, weight: 10}
        - {name: missing, port: 80, weight: 4}
        - {name: orders, port: 81, weight: 1}
        - {name: canary, port: 80, weight: 0}
        - {name: canary, port: 80, weight: 15, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: A, value: b}]}}]}
    - {name: weights, backendRefs: [{name: orders, port: 80, weight: 0}]}
    - {name: session, backendRefs: *orders, sessionPersistence: {cookie: {name: s}}}
---
{kind: Service, metadata: {namespace: shop, name: orders}, spec: {ports: [{name: http, port: 80}]}}
---
{kind: Service, metadata: {namespace: shop, name: canary}, spec: {ports: [{name: http, port: 80}]}}
