listeners: [{name: web, address: ":8000"}]
routes:
  - {name: a, redirect: {to: example.com}}
  - {name: b, redirect: {to: "https://${hots}/"}}
  - {name: c, redirect: {status: 308}}
