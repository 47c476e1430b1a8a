listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: all, respond: {body: ok}}]
policies:
  - name: p
    limit: 10
    overrides:
      - {when: 'method == "GET"', mode: shadow}
      - {when: 'method == "PUT"', mode: "off"}
      - {when: 'method == "POST"', mode: shadow, burst: 5}
      - {when: 'method == "HEAD"'}
