listeners: [{name: web, address: ":8000", allow: [], deny: [10.1.2.3/8, office]}]
routes: [{name: api, respond: {body: ok}, allow: [10.0.0.0/33]}]
policies:
  - {name: rate, dimensions: [customer], limit: 10, overrides: [{when: 'cidr(ip, "10/8")', limit: unlimited, burst: 5}]}
  - {name: daily, dimensions: [customer], algorithm: quota, window: day, limit: 10}
plans:
  - {name: a, limits: [rate], routes: [apj], weight: 0}
  - {name: a, limits: {rate: 100, daily: {limit: 5, burst: 5}, "no name": {limit: 1}}, routes: []}
  - {name: b, limits: {rate: {limit: unlimted}, daily: , rate: {limit: 1}}}
  - {name: c, limits: {<<: {daily: {limit: -1}}, rate: {limit: 0, burst: 5}}}
