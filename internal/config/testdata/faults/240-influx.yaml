listeners: [{name: web, address: ":8000"}]
telemetry:
  influx:
    url: "http://weir:hunter2@db:8086/write?db=weir"
    password: hunter2
    metrics: [http_requests_total]
    tags: [{name: time, value: x}, {name: env, value: a}, {name: env, value: b}]
