listeners: [{name: web, address: ":8000"}]
pools: [{name: a, demo: {}}]
routes:
  - {name: typo, match: {path: /a/*}, pool: a, api: opnai}
  - {name: list, match: {path: /b/*}, pool: a, api: [openai, claude]}
  - {name: fixed, match: {path: /c/*}, respond: {}, api: openai}
  - {name: unread, match: {path: /d/*}, pool: a, api: ollama, ignore_body: true}
  - {name: plain, pool: a}
policies:
  - {name: elsewhere, routes: [plain], limit: 5, cost: request.tokens.total}
  - {name: field, limit: 5, settle: response.tokens.prompt}
  - {name: early, limit: 5, when: request.tokens.total > 5}
