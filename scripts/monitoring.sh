#!/usr/bin/env bash
# Prometheus, Alertmanager, Grafana and Jaeger beside the gateways of local.sh: scripts/monitoring.sh start [JAEGER_BINARY] | stop.
set -euo pipefail
cd -P "$(dirname "$0")/.."
state=$PWD/.weir/monitoring
mark=$state/
unpacked=$PWD/bin/monitoring/usr
PATH=$PATH:/usr/sbin:$unpacked/bin
. scripts/processes.sh
started=()

fail() {
  echo "$*" >&2
  exit 1
}

# get PORT PATH [HEADER...] prints the response. A fresh machine may have no curl.
get() (
  exec 2>/dev/null 3<>"/dev/tcp/127.0.0.1/$1" || exit
  printf '%s\r\n' "GET $2 HTTP/1.0" "Host: 127.0.0.1:$1" "${@:3}" "" >&3
  IFS= read -r -d '' -t 5 response <&3 || true
  echo "$response"
)

answers() { [[ $(get "$1" "$2") == HTTP/1.?\ 200*"${3:-}"* ]]; }

busy() { (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# choose NAME VARIABLE DEFAULT exports a port for a server. A running server keeps its port.
choose() {
  local wanted=${!2:-$3} port
  [[ $wanted =~ ^[1-9][0-9]{0,4}$ ]] && ((wanted < 65536)) || fail "$2=$wanted is not a port; use a number from 1 to 65535"
  port=$wanted
  if running "$1"; then
    port=$(<"$state/$2")
    [[ ${!2:-$port} == "$port" ]] || fail "$1 already runs on port $port; run make stop-monitoring first"
  elif busy "$port"; then
    [[ -z ${!2:-} ]] || fail "port $port is in use; choose another $2"
    while busy "$port"; do port=$((port + 100)); done
    echo "port $wanted is in use, so $1 takes $port ($2 chooses another)" >&2
  fi
  echo "$port" >"$state/$2"
  export "$2=$port"
}

# launch NAME PORT PATH COMMAND... starts a server unless it runs, and waits until PATH answers.
launch() {
  local log=$state/$1.log deadline=$((SECONDS + 120))
  running "$1" && return
  setsid "${@:4}" >"$log" 2>&1 </dev/null &
  echo $! >"$state/$1.pid"
  started+=("$1")
  until answers "$2" "$3"; do
    kill -0 $! 2>/dev/null && ((SECONDS < deadline)) || fail "$1 did not start; $log ends with:"$'\n'"$(tail -5 "$log")"
    sleep 0.2
  done
}

# reload NAME PORT has a running server read its files again.
reload() {
  running "$1" || return 0
  kill -HUP "$(<"$state/$1.pid")"
  sleep 0.5
  answers "$2" /metrics "config_last_reload_successful 1" || fail "$1 keeps its old configuration:"$'\n'"$(tail -3 "$state/$1.log")"
}

start_alertmanager() {
  choose alertmanager ALERTMANAGER_PORT 9093
  reload alertmanager "$ALERTMANAGER_PORT"
  launch alertmanager "$ALERTMANAGER_PORT" /-/ready "$(command -v alertmanager || command -v prometheus-alertmanager)" \
    --config.file=deploy/alertmanager.yml --storage.path="$state/alerts" --cluster.listen-address= \
    --web.listen-address="127.0.0.1:$ALERTMANAGER_PORT" --web.external-url="http://127.0.0.1:$ALERTMANAGER_PORT"
}

start_prometheus() {
  local assets=()
  [[ $(command -v prometheus) != "$unpacked"/* ]] || assets=(--web.local-assets="$unpacked/share/prometheus/web/")
  choose prometheus PROMETHEUS_PORT 9090
  cp -r deploy/prometheus/. "$state"
  sed -i "s/127.0.0.1:9093/127.0.0.1:$ALERTMANAGER_PORT/" "$state/prometheus.yml"
  reload prometheus "$PROMETHEUS_PORT"
  launch prometheus "$PROMETHEUS_PORT" /-/ready prometheus "${assets[@]}" \
    --config.file="$state/prometheus.yml" --storage.tsdb.path="$state/metrics" --storage.tsdb.retention.time=2d \
    --web.listen-address="127.0.0.1:$PROMETHEUS_PORT" --web.external-url="http://127.0.0.1:$PROMETHEUS_PORT"
}

start_grafana() {
  local home=${GRAFANA_HOME:-/usr/share/grafana} program
  grafana="not installed; GRAFANA_HOME names an unpacked release"
  if ! program=$(PATH=$home/bin:$PATH command -v grafana) || [[ ! -f $home/conf/defaults.ini ]]; then
    [[ -z ${GRAFANA_HOME:-} ]] || fail "GRAFANA_HOME=$home needs bin/grafana and conf/defaults.ini"
    return
  fi
  choose grafana GRAFANA_PORT 3000
  DASHBOARDS=$PWD/deploy/grafana/dashboards launch grafana "$GRAFANA_PORT" /api/health \
    "$program" server --homepath "$home" --config "$PWD/deploy/grafana/grafana.ini" "cfg:paths.provisioning=$PWD/deploy/grafana/provisioning" \
    "cfg:paths.data=$state/grafana" "cfg:paths.logs=$state/grafana" "cfg:paths.plugins=$state/grafana/plugins"
  grafana=http://127.0.0.1:$GRAFANA_PORT/d/weir-traffic
}

start_jaeger() {
  jaeger="off; make monitoring JAEGER=1 adds it"
  [[ -n $1 ]] || running jaeger || return 0
  choose jaeger JAEGER_PORT 16686
  choose jaeger JAEGER_GRPC_PORT 16685
  choose jaeger OTLP_PORT 4318
  cp deploy/jaeger.yml "$state"
  launch jaeger "$JAEGER_PORT" /api/services "$1" --config "$state/jaeger.yml"
  scripts/local.sh trace "http://127.0.0.1:$OTLP_PORT"
  jaeger="http://127.0.0.1:$JAEGER_PORT/api/traces?service=weir"
}

has_data() {
  answers "$PROMETHEUS_PORT" '/api/v1/query?query=route:weir_http_requests:rate1m%3E0' '"value"' &&
    { ! running jaeger || answers "$JAEGER_PORT" /api/services '"weir"'; }
}

# A rate needs requests between two scrapes, so load from before the start would not show.
await_data() {
  local deadline=$((SECONDS + 60)) port
  echo "Sending a few requests until the first rates show"
  until has_data; do
    ((SECONDS < deadline)) || fail "no data after a minute; see the logs in $state"
    for port in 8001 8002 8003; do
      get "$port" /hello "x-user-id: sample" "x-tenant: sample" >/dev/null || true
    done
    sleep 0.2
  done
}

start() {
  scripts/local.sh check || fail "no gateway is running; run make start-rate-limiter first"
  scripts/unpack-prometheus.sh
  mkdir -p "$state"
  trap 'end "${started[@]}" >/dev/null; running jaeger || scripts/local.sh trace ""' EXIT
  start_alertmanager
  start_prometheus
  start_grafana
  start_jaeger "$1"
  await_data
  trap - EXIT
  local graph=/graph
  ! answers "$PROMETHEUS_PORT" /classic/graph || graph=/classic/graph # Debian's build
  cat <<TEXT

  Console        http://127.0.0.1:8081/console/
  Prometheus     http://127.0.0.1:$PROMETHEUS_PORT$graph?g0.expr=route:weir_http_requests:rate1m&g0.tab=0&g0.range_input=5m
  Alertmanager   http://127.0.0.1:$ALERTMANAGER_PORT/api/v2/alerts
  Grafana        $grafana
  Jaeger         $jaeger

Try:   make load-test
Stop:  make stop-monitoring
TEXT
}

case ${1:-} in
start) start "${2:-}" ;;
stop)
  trap 'end grafana prometheus alertmanager jaeger; rm -rf "$state"' EXIT
  scripts/local.sh trace "" # while Jaeger still takes the last spans
  ;;
*)
  echo "usage: scripts/monitoring.sh start [JAEGER_BINARY] | stop" >&2
  exit 2
  ;;
esac
