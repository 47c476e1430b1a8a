listeners:
  -
  - name:
    address: ~
pools:
routes: [{name: a, respond: }]
