listeners: [{name: web, address: ":8000"}]
telemetry:
  tracing:
    otlp: jaeger:4317
    headers: [{name: "x team", value: "a\nb"}]
