listeners: [{name: web, address: ":8000"}]
listners: []
pools:
  - name: api
    demo: {}
    helth: {panic: 10%}
    colour: red
telemetry: {access_log: {ouput: stderr}}
