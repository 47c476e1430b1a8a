# `make reference` generates this file from controller/internal/policyapi.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    gateway.networking.k8s.io/policy: Inherited
  name: policies.weir.dev
spec:
  group: weir.dev
  names:
    categories:
    - gateway-api
    kind: Policy
    listKind: PolicyList
    plural: policies
    shortNames:
    - weirpolicy
    singular: policy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.ancestors[0].conditions[?(@.type=="Accepted")].reason
      name: Status
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A Policy attaches weir's settings to Gateways, routes, rules
          and Services in its own namespace.
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            properties:
              affinity_cookie:
                description: if set, weir gives each client a cookie that keeps it
                  on one endpoint; use {} for the defaults
                properties:
                  max_age:
                    description: how long the cookie lasts after the client's last
                      request; with 0s, it lasts until the browser closes
                    x-kubernetes-int-or-string: true
                  name:
                    description: 'the cookie''s name; default: weir_ followed by the
                      pool''s name'
                    x-kubernetes-int-or-string: true
                  same_site:
                    description: the cookie's SameSite attribute; use none if pages
                      of other sites call the pool, which requires HTTPS
                    enum:
                    - lax
                    - strict
                    - none
                    type: string
                type: object
              allow:
                description: client addresses and CIDR ranges to allow; all other
                  clients get 403
                items:
                  maxLength: 64
                  type: string
                maxItems: 1000
                minItems: 1
                nullable: true
                type: array
              attempt_timeout:
                description: maximum wait for the response headers of one attempt;
                  0s means no limit
                x-kubernetes-int-or-string: true
              balance:
                description: load balancing algorithm
                enum:
                - round_robin
                - weighted
                - least_requests
                - p2c
                - random
                - ring_hash
                - maglev
                type: string
              body:
                description: maximum request body size, such as 100MiB; 0 means no
                  limit
                x-kubernetes-int-or-string: true
              buffer_requests:
                description: if true, the Service gets a request only when its whole
                  body has arrived
                type: boolean
              connections:
                description: the permits and the queue of a Service. The Gateway's
                  pods share them
                properties:
                  dial_timeout:
                    description: timeout for the TCP and TLS handshakes. With 'auto',
                      a request that has no other endpoint to try keeps connecting
                      until the route's timeout
                    x-kubernetes-int-or-string: true
                  idle:
                    description: maximum idle connections to keep open; extra ones
                      close after one idle second, or immediately if this is 0
                    x-kubernetes-int-or-string: true
                  idle_timeout:
                    description: how long an idle connection stays open. With 'auto',
                      a request that can't be repeated, such as a POST, reuses a plaintext
                      connection only within 1s
                    x-kubernetes-int-or-string: true
                  max:
                    description: maximum open connections and requests in flight;
                      further requests wait in the queue. Event streams and gRPC streams
                      count only if this is a number; see the route's 'hold' for the
                      exceptions. A number below 1024 shortens an 'auto' queue_timeout
                      from 30s to 10s
                    x-kubernetes-int-or-string: true
                  on_disconnect:
                    description: what happens to a request whose client leaves. 'cancel'
                      closes its connection and frees its permit. 'finish' keeps both
                      until the server answers or times out, which suits servers that
                      don't notice a cancellation
                    enum:
                    - cancel
                    - finish
                    type: string
                  queue:
                    description: maximum queued requests for the pool; 0 disables
                      queueing. 'auto' is backpressure.queue.max_length, or 10000
                      if that is not set
                    x-kubernetes-int-or-string: true
                  queue_timeout:
                    description: maximum wait in the queue. 'auto' is backpressure.queue.max_wait
                      if that is set. Otherwise it is 30s. With overload settings
                      (see backpressure.md) it is 10s, and drops to 500ms while clients
                      give up in the queue or that wait runs out
                    x-kubernetes-int-or-string: true
                  scope:
                    description: 'with ''cluster'', the gateways share this pool''s
                      concurrency limit and queue, so ''max'' is the total per endpoint
                      across all gateways. With ''local'', each gateway has its own
                      limit and queue, which suits sidecars. Default: backpressure.concurrency.scope,
                      or else default_scope. If the file has neither, a pool on loopback
                      is local'
                    enum:
                    - local
                    - cluster
                    type: string
                  tunnels:
                    description: 'maximum number of connections that don''t count
                      against the concurrency limit: WebSockets, other tunnels, streams,
                      and responses to slow readers. Further tunnels get 503; 0 allows
                      none'
                    x-kubernetes-int-or-string: true
                type: object
              deny:
                description: client addresses and CIDR ranges to reject with 403
                items:
                  maxLength: 64
                  type: string
                maxItems: 1000
                minItems: 1
                nullable: true
                type: array
              hash_on:
                description: dimension to hash for ring_hash and maglev, such as ip
                maxLength: 128
                type: string
              limits:
                description: rate limits, quotas and concurrency limits. Each limit
                  has one set of counts for all targets
                items:
                  properties:
                    action:
                      description: what to do with requests over the limit. 'reject'
                        returns 429; 'queue' waits up to max_wait before returning
                        429; 'tag' forwards the request with a Weir-Limited header
                      enum:
                      - reject
                      - queue
                      - tag
                      type: string
                    algorithm:
                      description: 'limiting algorithm. token_bucket allows a burst,
                        then a steady rate. leaky_bucket smooths traffic only with
                        ''action: queue'', which spaces requests evenly; otherwise
                        it acts like token_bucket. sliding_window prevents bursts
                        at window boundaries, and supports limits up to 1000000000.
                        fixed_window is the cheapest, but can allow twice the limit
                        around a window boundary. ''concurrency'' limits requests
                        in flight. ''adaptive'' is a token bucket whose rate adjusts
                        to pool load. ''quota'' counts usage per calendar period'
                      enum:
                      - token_bucket
                      - sliding_window
                      - leaky_bucket
                      - fixed_window
                      - concurrency
                      - adaptive
                      - quota
                      type: string
                    burst:
                      description: bucket size, in units or as a percentage of the
                        parent policy's burst; defaults to 'limit'. Applies to token_bucket,
                        leaky_bucket and adaptive
                      x-kubernetes-int-or-string: true
                    charge_retries:
                      description: if true, each retry that weir sends costs as much
                        as the request, and a retry that exceeds the limit is not
                        sent. Use it for a policy that models an upstream service's
                        limit
                      type: boolean
                    cost:
                      description: CEL expression for a request's cost in units; must
                        return a non-negative integer
                      x-kubernetes-int-or-string: true
                    dimensions:
                      description: dimensions that make up the rate limit key. Each
                        distinct combination of values gets its own bucket; if empty,
                        all requests share one bucket
                      items:
                        x-kubernetes-int-or-string: true
                      type: array
                    distinct:
                      description: dimension whose different values are counted instead
                        of requests; a value that is already counted passes. The algorithm
                        defaults to sliding_window, and can also be fixed_window or
                        quota
                      x-kubernetes-int-or-string: true
                    granularity:
                      description: number of sub-windows in a sliding window; higher
                        values are more accurate but use more memory per bucket
                      x-kubernetes-int-or-string: true
                    limit:
                      description: units per window, such as 1000 or 10GiB, or a percentage
                        of the parent's limit, such as 5%; defaults to 100% if 'parent'
                        is set
                      x-kubernetes-int-or-string: true
                    max_wait:
                      description: how long a request can wait, which is required
                        if 'action' is 'queue'; a longer wait rejects fewer requests
                        but keeps more in the queue. If 'settle' counts messages,
                        it is also how long a stream can pause before it is closed;
                        without it, that is one minute
                      x-kubernetes-int-or-string: true
                    mode:
                      description: enforcement mode; 'shadow' counts and reports requests
                        but never rejects them
                      enum:
                      - enforce
                      - shadow
                      - "off"
                      type: string
                    name:
                      description: unique name in this Policy. Renaming a limit or
                        its Policy resets the counts
                      type: string
                    on_lost_gateway:
                      description: what to do when the remaining units of a shared
                        limit may be held by an unresponsive gateway. 'allow' grants
                        the units anyway, which can exceed the limit by a bounded
                        amount. 'wait' returns 429 for a few seconds, and whenever
                        another gateway's answer is late. 'auto' means 'wait' for
                        quotas that never renew, and otherwise 'allow', but a concurrency
                        limit still counts the permits that the gateway is known to
                        hold
                      enum:
                      - auto
                      - allow
                      - wait
                      type: string
                    on_outage:
                      description: what a strict policy does while Redis is down.
                        'cluster' falls back to cluster scope (or local scope if there
                        is no cluster). 'local' enforces the limit on each gateway
                        separately. 'open' allows all requests. 'closed' rejects all
                        requests with 503, and is the default if 'window' is 'never'
                      enum:
                      - cluster
                      - local
                      - open
                      - closed
                      type: string
                    order:
                      description: who goes first if 'action' is 'queue'. 'arrival'
                        is first come, first served. 'fair' serves by priority, and
                        then by the tenants and weights of backpressure.queue
                      enum:
                      - arrival
                      - fair
                      type: string
                    overrides:
                      description: a different limit or mode for some requests; the
                        first match that sets each one wins. Not inherited
                      items:
                        properties:
                          burst:
                            description: bucket size, in units or as a percentage
                              of the parent policy's burst; defaults to 'limit'. An
                              override that doesn't lower a client's limit also keeps
                              its larger burst
                            x-kubernetes-int-or-string: true
                          limit:
                            description: units per window, or a percentage of the
                              parent's limit. 'unlimited' exempts the request, and
                              0 refuses it
                            x-kubernetes-int-or-string: true
                          mode:
                            description: mode for these requests instead of the policy's.
                              An override with only a mode changes no limit, and hides
                              no other override
                            enum:
                            - enforce
                            - shadow
                            type: string
                          name:
                            description: name that preserves the override's buckets
                              when you edit its condition. Must be unique in the policy;
                              may contain letters, digits, underscores, dots and hyphens
                            x-kubernetes-int-or-string: true
                          when:
                            description: CEL condition that selects the requests to
                              override
                            x-kubernetes-int-or-string: true
                        required:
                        - when
                        type: object
                      type: array
                    parent:
                      description: another limit of this Policy; a request is charged
                        to both limits or to neither
                      x-kubernetes-int-or-string: true
                    path_spellings:
                      description: whether a policy keyed by path treats /a, /A and
                        /a/ as the same path. With 'auto', they share one counter,
                        but a quota keeps a separate counter that it already has until
                        its period ends
                      enum:
                      - auto
                      - together
                      - apart
                      type: string
                    penalty:
                      description: refuses a key for a time after it has exceeded
                        the limit. Not inherited
                      x-kubernetes-preserve-unknown-fields: true
                    priority:
                      description: queue priority of requests under this policy
                      enum:
                      - critical
                      - high
                      - normal
                      - low
                      type: string
                    reset_when:
                      description: CEL condition on the request and response; if it
                        is true, the key's usage in this policy is reset
                      x-kubernetes-int-or-string: true
                    scope:
                      description: where the limit is enforced. With 'cluster' (the
                        default), the Gateway's pods share one limit. With 'local',
                        each pod has its own. With 'strict', they share it through
                        Redis
                      enum:
                      - local
                      - cluster
                      - strict
                      type: string
                    settle:
                      description: CEL expression that computes the actual cost from
                        the request and response; the difference from the initial
                        cost is charged or refunded
                      x-kubernetes-int-or-string: true
                    shared_count:
                      description: if true, each key has one usage counter across
                        all overrides, so usage carries over when a client's plan
                        changes. Applies to quota, concurrency, and fixed or sliding
                        windows of a minute or more
                      type: boolean
                    sharing:
                      description: how a cluster shares a bucket, or a window shorter
                        than a minute. With 'exact', a request near the limit waits
                        for one round trip to another gateway. With 'approximate',
                        requests never wait, but the limit has an error bound that
                        the API reports; use it for gateways in distant regions
                      enum:
                      - exact
                      - approximate
                      type: string
                    status:
                      description: status code when a quota is used up; 402 tells
                        clients to pay rather than retry
                      x-kubernetes-int-or-string: true
                    timezone:
                      description: time zone of a quota's calendar, such as Europe/Berlin
                      x-kubernetes-int-or-string: true
                    when:
                      description: CEL condition; the policy applies only to requests
                        that meet it
                      x-kubernetes-int-or-string: true
                    window:
                      description: 'period that the limit applies to: a duration or,
                        for a quota, hour, day, week, month, year or never. Ignored
                        by the concurrency algorithm'
                      x-kubernetes-int-or-string: true
                  required:
                  - name
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              max:
                description: caps that no rule or Policy under this target can exceed
                properties:
                  body:
                    description: maximum request body size, such as 100MiB; 0 means
                      no limit
                    x-kubernetes-int-or-string: true
                  stream:
                    properties:
                      idle_timeout:
                        description: how long a stream can be silent; 0s means no
                          limit
                        x-kubernetes-int-or-string: true
                    type: object
                  timeout:
                    description: maximum wait for the response headers, across all
                      attempts, such as 5m; 0s means no limit
                    x-kubernetes-int-or-string: true
                type: object
              priority:
                description: decides which requests are served first under load
                enum:
                - critical
                - high
                - normal
                - low
                type: string
              stream:
                description: time limits for WebSockets and streamed responses
                properties:
                  idle_timeout:
                    description: how long a stream can be silent; 0s means no limit
                    x-kubernetes-int-or-string: true
                  max_lifetime:
                    description: maximum duration of a stream; 0s means no limit
                    x-kubernetes-int-or-string: true
                type: object
              targetRefs:
                description: the objects that the Policy applies to, besides the rules
                  that name it in an ExtensionRef filter
                items:
                  properties:
                    group:
                      maxLength: 253
                      type: string
                    kind:
                      enum:
                      - Gateway
                      - HTTPRoute
                      - GRPCRoute
                      - Service
                      type: string
                    name:
                      maxLength: 253
                      minLength: 1
                      type: string
                    sectionName:
                      description: the name of a Gateway's listener, a route's rule
                        or a Service's port
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: the group must be "" for a Service, and gateway.networking.k8s.io
                      for the other kinds
                    rule: 'self.group == (self.kind == ''Service'' ? '''' : ''gateway.networking.k8s.io'')'
                maxItems: 16
                minItems: 1
                type: array
              timeout:
                description: maximum wait for the response headers, across all attempts,
                  such as 5m; 0s means no limit
                x-kubernetes-int-or-string: true
              use:
                description: names from route_settings in the Gateway's parameters
                items:
                  maxLength: 128
                  minLength: 1
                  type: string
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: set
            type: object
            x-kubernetes-validations:
            - message: the Policy has no settings, so add one such as limits, allow
                or body
              rule: has(self.limits) || has(self.priority) || has(self.use) || has(self.max)
                || has(self.allow) || has(self.deny) || has(self.body) || has(self.timeout)
                || has(self.attempt_timeout) || has(self.stream) || has(self.buffer_requests)
                || has(self.connections) || has(self.balance) || has(self.hash_on)
                || has(self.affinity_cookie)
            - message: connections, balance, hash_on and affinity_cookie apply only
                to a Service, and targetRefs has none
              rule: '!(has(self.connections) || has(self.balance) || has(self.hash_on)
                || has(self.affinity_cookie)) || has(self.targetRefs) && self.targetRefs.exists(t,
                t.kind == ''Service'')'
            - message: all keys but connections, balance, hash_on and affinity_cookie
                apply only to a Gateway or a route, and targetRefs has none
              rule: '!(has(self.limits) || has(self.priority) || has(self.use) ||
                has(self.max) || has(self.allow) || has(self.deny) || has(self.body)
                || has(self.timeout) || has(self.attempt_timeout) || has(self.stream)
                || has(self.buffer_requests)) || !has(self.targetRefs) || self.targetRefs.exists(t,
                t.kind != ''Service'')'
          status:
            properties:
              ancestors:
                items:
                  properties:
                    ancestorRef:
                      properties:
                        group:
                          type: string
                        kind:
                          type: string
                        name:
                          type: string
                        namespace:
                          type: string
                        sectionName:
                          type: string
                      required:
                      - name
                      type: object
                    conditions:
                      items:
                        properties:
                          lastTransitionTime:
                            format: date-time
                            type: string
                          message:
                            type: string
                          observedGeneration:
                            format: int64
                            type: integer
                          reason:
                            type: string
                          status:
                            enum:
                            - "True"
                            - "False"
                            - Unknown
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        - status
                        - reason
                        - message
                        - lastTransitionTime
                        type: object
                      type: array
                    controllerName:
                      type: string
                  required:
                  - ancestorRef
                  - controllerName
                  - conditions
                  type: object
                maxItems: 16
                type: array
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
