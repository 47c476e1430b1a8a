# Adds traces: WEIR_GID=$(id -g) docker compose -f deploy/compose.yaml -f deploy/compose.jaeger.yaml up -d
services:
  jaeger:
    image: jaegertracing/jaeger:2.12.0
    network_mode: host
    command: [--config, /etc/jaeger.yml]
    environment: {JAEGER_PORT: 16686, JAEGER_GRPC_PORT: 16685, OTLP_PORT: 4318}
    volumes: ["./jaeger.yml:/etc/jaeger.yml:ro"]
  gateway-1: &traced
    environment: {WEIR_OTLP: "http://127.0.0.1:4318"}
  gateway-2: *traced
  gateway-3: *traced
