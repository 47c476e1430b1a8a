listeners: [{name: web, address: ":8000"}]
pools: [{name: models, endpoints: [{address: "127.0.0.1:9000"}]}]
routes:
  - {name: docs, match: {path: /docs}, respond: {}}
  - {name: a, match: {hosts: [a.example]}, pool: models, api: openai}
  - {name: b, pool: models, api: openai}
prices:
  - {name: tiered, routes: [a], measure: input_tokens, currency: EUR, included: 1000, price: 1}
  - {name: in, routes: [b], measure: input_tokens, currency: EUR, price: 1, unit: "two\nlines"}
  - {name: out, routes: [b, docs], measure: output_tokens, currency: USD, price: 1, policy: tiers}
policies:
  - {name: tiers, routes: [a], limit: 1000, cost: request.price}
  - {name: currencies, routes: [b], limit: 1000, settle: response.price}
  - {name: unpaid, algorithm: quota, window: month, limit: 1000, prepaid: true}
  - {name: early, limit: 1000, when: request.price > 5}
