listeners: [{name: web, address: ":8000"}]
routes: [{name: all, respond: {}}]
telemetry:
  access_log:
    fields:
      - {name: a, from: "cookie:session"}
      - {name: b, from: "dimension:tenant"}
      - {name: b, from: "header:x y"}
