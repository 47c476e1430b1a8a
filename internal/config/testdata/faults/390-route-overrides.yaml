listeners: [{name: web, address: ":8000"}]
pools: [{name: app, demo: {}}, {name: copy, demo: {}}]
routes:
  - {name: a, match: {path: /a, internal: true}, pool: app, retry: {attempts: 11, on: [conect]}}
  - {name: b, match: {path: /b}, pool: app, mirror: {pool: copy}, mirrors: [{pool: cpy}, {percent: 1%}]}
  - {name: c, match: {path: /c}, redirect: {to: /new, prefix: "/a?b", path: /b}}
  - name: d
    cors: {origins: ["*"]}
    split:
      - {weight: 1}
      - {pool: app, respond: {}, weight: 1}
      - {respond: {}, weight: 1, request: {remove: [a]}}
      - {pool: app, weight: 1, request: {set: [{name: Host, value: a}]}}
      - {pool: app, weight: 1, response: {add: [{name: Access-Control-Allow-Origin, value: "*"}]}}
