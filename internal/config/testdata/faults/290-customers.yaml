listeners: [{name: web, address: ":8000"}]
routes: [{name: api, respond: {body: ok}}]
policies: [{name: monthly, dimensions: [customer], limit: 10}]
plans: [{name: free}, {name: gold}]
customers:
  - {name: "=acme", plan: gol, limits: {downloads: {limit: 5, until: soon}}}
  - {name: ada@example.com, plan: gold, former_plans: [{plan: free, from: 2026-03-01}]}
  - {name: ada@example.com, plan: gold, since: 2026-02-01, former_plans: [{plan: free, from: 2026-03-01}]}
  - name: keys
    keys:
      - {sha256: the-key-itself, scopes: [two words]}
      - {sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855}
      - {sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08}
      - {sha256: 9F86D081884C7D659A2FEAA0C55AD015A3BF4F1B2B0B822CD15D6C15B0F00A08}
      - {sha256: fb329000228cc5a24c264c57139de8bf854fc86fc18bf1c04ab61a2b5cb4b921}
