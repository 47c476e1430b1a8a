apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: policies.weir.dev
  labels: {gateway.networking.k8s.io/policy: Inherited}
  annotations: {helm.sh/resource-policy: keep}
spec:
  group: weir.dev
  names: {kind: Policy, listKind: PolicyList, singular: policy, plural: policies, shortNames: [weirpolicy], categories: [gateway-api]}
  scope: Namespaced
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Status, type: string, jsonPath: '.status.ancestors[0].conditions[?(@.type=="Accepted")].reason'}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: A Policy attaches weir's settings to Gateways, routes, rules and Services in its own namespace.
          type: object
          required: [spec]
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              type: object
              x-kubernetes-validations:
                - rule: >-
                    has(self.limits) || has(self.priority) || has(self.use) || has(self.max) || has(self.allow) || has(self.deny) ||
                    has(self.body) || has(self.timeout) || has(self.attempt_timeout) || has(self.stream) || has(self.buffer_requests) ||
                    has(self.connections) || has(self.balance) || has(self.hash_on) || has(self.affinity_cookie)
                  message: the Policy has no settings, so add one such as limits, allow or body
                - rule: >-
                    !(has(self.connections) || has(self.balance) || has(self.hash_on) || has(self.affinity_cookie)) ||
                    has(self.targetRefs) && self.targetRefs.exists(t, t.kind == 'Service')
                  message: connections, balance, hash_on and affinity_cookie apply only to a Service, and targetRefs has none
                - rule: >-
                    !(has(self.limits) || has(self.priority) || has(self.use) || has(self.max) || has(self.allow) || has(self.deny) ||
                    has(self.body) || has(self.timeout) || has(self.attempt_timeout) || has(self.stream) || has(self.buffer_requests)) ||
                    !has(self.targetRefs) || self.targetRefs.exists(t, t.kind != 'Service')
                  message: >-
                    all keys but connections, balance, hash_on and affinity_cookie apply only to a Gateway or a route,
                    and targetRefs has none
              properties:
                targetRefs:
                  description: the objects that the Policy applies to, besides the rules that name it in an ExtensionRef filter
                  type: array
                  minItems: 1
                  maxItems: 16
                  items:
                    type: object
                    required: [group, kind, name]
                    x-kubernetes-validations:
                      - rule: "self.group == (self.kind == 'Service' ? '' : 'gateway.networking.k8s.io')"
                        message: the group must be "" for a Service, and gateway.networking.k8s.io for the other kinds
                    properties:
                      group: {type: string, maxLength: 253}
                      kind: {type: string, enum: [Gateway, HTTPRoute, GRPCRoute, Service]}
                      name: {type: string, minLength: 1, maxLength: 253}
                      sectionName:
                        description: the name of a Gateway's listener, a route's rule or a Service's port
                        type: string
                        minLength: 1
                        maxLength: 253
                limits:
                  description: rate limits, quotas and concurrency limits. Each limit has one set of counts for all targets
                  type: array
                  minItems: 1
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items: GENERATED_LIMIT
                priority:
                  description: decides which requests are served first under load
                  type: string
                  enum: [critical, high, normal, low]
                use:
                  description: names from route_settings in the Gateway's parameters
                  type: array
                  minItems: 1
                  maxItems: 16
                  x-kubernetes-list-type: set
                  items: {type: string, minLength: 1, maxLength: 128}
                allow: &addresses
                  description: client addresses and CIDR ranges to allow; all other clients get 403
                  type: array
                  nullable: true # The API server would drop a key without a value, and so allow everyone.
                  minItems: 1
                  maxItems: 1000
                  items: {type: string, maxLength: 64}
                deny:
                  <<: *addresses
                  description: client addresses and CIDR ranges to reject with 403
                body: &body
                  description: maximum request body size, such as 100MiB; 0 means no limit
                  x-kubernetes-int-or-string: true
                timeout: &timeout
                  description: maximum wait for the response headers, across all attempts, such as 5m; 0s means no limit
                  x-kubernetes-int-or-string: true
                attempt_timeout:
                  description: maximum wait for the response headers of one attempt; 0s means no limit
                  x-kubernetes-int-or-string: true
                stream:
                  description: time limits for WebSockets and streamed responses
                  type: object
                  properties:
                    idle_timeout: &idle
                      description: how long a stream can be silent; 0s means no limit
                      x-kubernetes-int-or-string: true
                    max_lifetime:
                      description: maximum duration of a stream; 0s means no limit
                      x-kubernetes-int-or-string: true
                buffer_requests:
                  description: if true, the Service gets a request only when its whole body has arrived
                  type: boolean
                max:
                  description: caps that no rule or Policy under this target can exceed
                  type: object
                  properties:
                    body: *body
                    timeout: *timeout
                    stream: {type: object, properties: {idle_timeout: *idle}}
                connections: GENERATED_CONNECTIONS
                balance: GENERATED_BALANCE
                hash_on: {description: "dimension to hash for ring_hash and maglev, such as ip", type: string, maxLength: 128}
                affinity_cookie: GENERATED_COOKIE
            status:
              type: object
              properties:
                ancestors:
                  type: array
                  maxItems: 16
                  items:
                    type: object
                    required: [ancestorRef, controllerName, conditions]
                    properties:
                      ancestorRef:
                        type: object
                        required: [name]
                        properties:
                          group: {type: string}
                          kind: {type: string}
                          namespace: {type: string}
                          name: {type: string}
                          sectionName: {type: string}
                      controllerName: {type: string}
                      conditions:
                        type: array
                        items:
                          type: object
                          required: [type, status, reason, message, lastTransitionTime]
                          properties:
                            type: {type: string}
                            status: {type: string, enum: ["True", "False", Unknown]}
                            reason: {type: string}
                            message: {type: string}
                            observedGeneration: {type: integer, format: int64}
                            lastTransitionTime: {type: string, format: date-time}
