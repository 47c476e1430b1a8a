listeners: [{name: web, address: ":8000"}]
routes: [{name: ok, respond: {status: 200}}]
alerts:
  receivers:
    - {name: a, type: slack, kinds: [breaker]}
    - {name: b, command: [page]}
    - {name: c, type: command}
    - {name: d, type: command, command: ["page --team ops"]}
    - {name: d, type: command, url: "https://hooks.example.com/sesame"}
