listeners: [{name: web, address: ":8000"}]
pools: [{name: models, endpoints: [{address: "127.0.0.1:9000"}]}]
routes: [{name: models, pool: models, api: openai, auth: {require: [key]}}]
prices: [{name: in, measure: input_tokens, currency: EUR, price: 1}]
policies:
  - {name: credit, dimensions: [customer], algorithm: quota, window: never, limit: 5, settle: response.price}
  - {name: monthly-cap, dimensions: [customer], algorithm: quota, window: month, limit: 5, settle: response.price}
  - {name: total-budget, algorithm: quota, window: never, limit: 5, settle: response.price}
  - {name: calls, dimensions: [customer], algorithm: quota, window: never, limit: 5}
