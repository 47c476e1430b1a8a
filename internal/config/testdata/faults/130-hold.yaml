listeners: [{name: web, address: ":8000"}]
routes: [{name: a, respond: {}, hold: header}, {name: b, respond: {}, hold: [body]}]
