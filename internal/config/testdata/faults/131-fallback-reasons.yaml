listeners: [{name: web, address: ":8000"}]
routes: [{name: a, respond: {}, fallback: {on: [queue_ful, sheded, shed, queue_full, queue_timeout], respond: {}}}]
