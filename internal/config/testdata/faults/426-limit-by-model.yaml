listeners: [{name: web, address: ":8000"}]
pools: [{name: models, demo: {}}]
dimensions: [{name: model, from: "json:model"}]
routes: [{name: models, pool: models, api: openai, auth: {require: [key]}}]
policies:
  - {name: tokens, dimensions: [customer, model], algorithm: quota, limit: 1000000, window: month,
     cost: request.tokens.total, settle: response.tokens.total}
