listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}, balance: round-robin}, {name: b, demo: {}, balance: fastest}]
routes: [{name: r, redirect: {status: 200, to: /x}}]
policies: [{name: p, limit: 1, mode: shaddow}]
tls: {min_version: 1.1}
telemetry: {log: {level: INFO, format: xml}}
admin: {tokens: [{name: a, token: aaaaaaaaaaaaaaaa, role: root}]}
