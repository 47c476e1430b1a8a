service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines:
    traces: {receivers: [otlp], exporters: [jaeger_storage_exporter]}
  telemetry: {metrics: {level: none}}
extensions:
  jaeger_storage:
    backends: {memory: {memory: {max_traces: 20000}}}
  jaeger_query:
    storage: {traces: memory}
    enable_tracing: false
    http: {endpoint: "127.0.0.1:${env:JAEGER_PORT}"}
    grpc: {endpoint: "127.0.0.1:${env:JAEGER_GRPC_PORT}"}
receivers:
  otlp:
    protocols: {http: {endpoint: "127.0.0.1:${env:OTLP_PORT}"}}
exporters:
  jaeger_storage_exporter: {trace_storage: memory}
