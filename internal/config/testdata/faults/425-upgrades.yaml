listeners: [{name: web, address: "127.0.0.1:8000"}]
pools: [{name: api, endpoints: [{address: "127.0.0.1:3000"}]}]
routes:
  - name: all
    pool: api
    upgrades:
      - SPDY/3.1
      - H2C
      - HTTP/2.0
      - "tcp, h2c"
      - "*"
      - aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  - {name: many, match: {path: /many}, pool: api, upgrades: [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q]}
