listeners: [{name: web, address: ":8000"}]
control: {members: [a, b, a], postgres: "postgres://weir:hunter2@db/weir", password: hunter2, name: a/b, seal_keys: [hunter2], history: 0}
