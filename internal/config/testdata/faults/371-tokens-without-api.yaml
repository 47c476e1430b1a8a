listeners: [{name: web, address: ":8000"}]
pools: [{name: a, demo: {}}]
routes: [{name: models, pool: a}]
policies: [{name: tokens, limit: 5, cost: request.tokens.total, settle: response.tokens.total}]
