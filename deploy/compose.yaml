# The fleet of `make start-rate-limiter` and its monitoring: WEIR_GID=$(id -g) docker compose -f deploy/compose.yaml up -d
# The containers use the host's network and bind to its loopback, so files and addresses are the same as with make.
# The admin API is on ports 8081 to 8083. WEIR_GID runs the gateways in your group, so that you can make changes without sudo.
name: weir

x-weir: &weir
  build: ..
  network_mode: host
  stop_grace_period: 40s # above shutdown_timeout; Docker's 10s would cut requests and lose their usage
  command: [run, -c, /etc/weir/gateway.yaml]
  user: "65532:${WEIR_GID:-65532}" # the image's user, which owns the data volume
  volumes:
    - ../examples/local:/etc/weir:ro
    # weir looks up the members of its group in these files.
    - /etc/passwd:/etc/passwd:ro
    - /etc/group:/etc/group:ro

services:
  upstream:
    <<: *weir
    command: [run, -c, /etc/weir/upstream.yaml]
    healthcheck: {test: [CMD, weir, status, --admin, "127.0.0.1:9081"]}
  gateway-1:
    <<: *weir
    environment: {WEIR_NODE: gateway-1, WEIR_PORT: 8001, WEIR_ADMIN_PORT: 8081, WEIR_CLUSTER_PORT: 7941}
    healthcheck: {test: [CMD, weir, status, --admin, "127.0.0.1:8081"]}
  gateway-2:
    <<: *weir
    environment: {WEIR_NODE: gateway-2, WEIR_PORT: 8002, WEIR_ADMIN_PORT: 8082, WEIR_CLUSTER_PORT: 7942}
    healthcheck: {test: [CMD, weir, status, --admin, "127.0.0.1:8082"]}
  gateway-3:
    <<: *weir
    environment: {WEIR_NODE: gateway-3, WEIR_PORT: 8003, WEIR_ADMIN_PORT: 8083, WEIR_CLUSTER_PORT: 7943}
    healthcheck: {test: [CMD, weir, status, --admin, "127.0.0.1:8083"]}

  prometheus:
    image: prom/prometheus:v3.5.0
    network_mode: host
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=2d
      - --web.listen-address=127.0.0.1:9090
    volumes: ["./prometheus:/etc/prometheus:ro"]
  alertmanager:
    image: prom/alertmanager:v0.28.1
    network_mode: host
    command:
      - --config.file=/etc/alertmanager.yml
      - --storage.path=/alertmanager
      - --web.listen-address=127.0.0.1:9093
      - --cluster.listen-address=
    volumes: ["./alertmanager.yml:/etc/alertmanager.yml:ro"]
  grafana:
    image: grafana/grafana:12.1.0
    network_mode: host
    environment: {GRAFANA_PORT: 3000, PROMETHEUS_PORT: 9090, DASHBOARDS: /etc/grafana/dashboards}
    volumes: ["./grafana:/etc/grafana:ro"]
