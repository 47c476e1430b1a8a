listeners: [{name: web, address: ":8000"}]
pools: [{name: app, endpoints: [{address: "10.0.0.5:80"}]}]
routes:
  - {name: lookup, match: {path: /find}, pool: app}
  - {name: promo, match: {path: "/promo/*"}, respond: {body: sale}}
  - {name: winter, match: {path: /promo/winter}, pool: app}
  - {name: orders, match: {path: "/orders/*"}, pool: app, allow: [10.0.0.0/8]}
  - {name: lost, match: {path: /orders/lost}, pool: app, allow: [10.0.0.0/8]}
prices: [{name: searches, routes: [lookup], currency: EUR, price: 0.01}]
