#!/usr/bin/env bash
# Three gateways and a demo upstream on this machine: scripts/local.sh start | deploy | stop. State and logs are in .weir/.
set -euo pipefail
cd "$(dirname "$0")/.."
weir=bin/weir
state=.weir
export STATE_DIRECTORY=$PWD # The gateways' data_dir is relative to it.
api_port=${WEIR_API_PORT:-8080} # gateway-1 also serves its admin API here, where the docs and the weir commands expect it

# name, port, admin port, cluster port
gateways=("gateway-1 8001 8081 7941" "gateway-2 8002 8082 7942" "gateway-3 8003 8083 7943")

mark="run -c examples/local/"
. scripts/processes.sh

# launch NAME CONFIG [FLAG...]: starts weir and waits until it logs that it is ready. Asking its port could reach another program.
launch() {
  local name=$1 log=$state/$1.log pid why="was not ready after 20 s"
  shift
  : >"$log"
  nohup "$weir" run -c "$@" >>"$log" 2>&1 </dev/null &
  pid=$!
  echo "$pid" >"$state/$name.pid"
  for _ in $(seq 200); do
    grep -Eq 'msg=ready|"msg":"ready"' "$log" && return
    kill -0 "$pid" 2>/dev/null || { why="did not start"; break; }
    sleep 0.1
  done
  if [ -z "${WEIR_API_PORT:-}" ] && grep -q '^--local-admin.*in use' "$log"; then
    echo "port $api_port is in use: write 8081 where the docs say $api_port, and give weir commands --admin http://127.0.0.1:8081" >&2
    api_port=
    launch "$name" "$1"
    return
  fi
  echo "$name $why; $log ends with:" >&2
  tail -5 "$log" >&2
  stop >/dev/null
  exit 1
}

start() {
  if [ ! -x "$weir" ]; then
    echo "$weir is missing; make build builds it" >&2
    exit 1
  fi
  for name in upstream gateway-1 gateway-2 gateway-3; do
    if running "$name"; then
      echo "$name runs already; make stop-rate-limiter ends it" >&2
      exit 1
    fi
  done
  mkdir -p "$state"
  launch upstream examples/local/upstream.yaml
  local also=127.0.0.1:$api_port
  for line in "${gateways[@]}"; do
    read -r name port admin cluster <<<"$line"
    WEIR_NODE=$name WEIR_PORT=$port WEIR_ADMIN_PORT=$admin WEIR_CLUSTER_PORT=$cluster launch "$name" examples/local/gateway.yaml --local-admin "$also"
    also=
  done
  local deadline=$((SECONDS + 20))
  for line in "${gateways[@]}"; do
    read -r _ _ admin _ <<<"$line"
    until "$weir" control status --admin "127.0.0.1:$admin" >/dev/null 2>&1 || ((SECONDS > deadline)); do sleep 0.1; done
  done
  cat <<TEXT
Three gateways that share one limit, 50 requests/s per user with bursts of 100, in front of a demo upstream (127.0.0.1:9001):

  gateway     requests                admin
  gateway-1   http://127.0.0.1:8001   http://127.0.0.1:8081${api_port:+ and http://127.0.0.1:$api_port}
  gateway-2   http://127.0.0.1:8002   http://127.0.0.1:8082
  gateway-3   http://127.0.0.1:8003   http://127.0.0.1:8083

They agree on changes made through the API, and keep them in $state/data ($weir control status):

$("$weir" control status --admin 127.0.0.1:8081 2>&1 | sed 's/^./  &/')

Try:   curl -i -H 'x-user-id: ann' http://127.0.0.1:8001/hello
       curl -s http://127.0.0.1:${api_port:-8081}/api/v1/metrics
       curl -s http://127.0.0.1:${api_port:-8081}/api/v1/policies
       curl -s http://127.0.0.1:${api_port:-8081}/api/v1/cluster
       make deploy-policies
       make load-test
       make monitoring
Stop:  make stop-rate-limiter
TEXT
}

stop() { end gateway-1 gateway-2 gateway-3 upstream; }

# trace URL restarts, one at a time, the gateways that don't send their spans to URL. An empty URL turns traces off.
trace() {
  local process arguments settings
  for name in gateway-1 gateway-2 gateway-3; do
    running "$name" || continue
    process=/proc/$(<"$state/$name.pid")
    [[ $(sed -zn 's/^WEIR_OTLP=//p' "$process/environ" | tr -d '\0') != "$1" ]] || continue
    mapfile -d '' arguments <"$process/cmdline"
    mapfile -d '' settings < <(grep -z ^WEIR_ "$process/environ")
    env "${settings[@]}" "$weir" validate "${arguments[3]}" >/dev/null # a gateway could not start again from a broken file
    echo "restarting $name with traces ${1:+to }${1:-off}"
    end "$name" >/dev/null
    (
      export "${settings[@]}" "WEIR_OTLP=$1"
      launch "$name" "${arguments[@]:3}"
    )
  done
}

# deploy makes the policies of examples/policies those of all three gateways, besides what they have.
deploy() {
  local admins=() failed=0
  for line in "${gateways[@]}"; do
    read -r name port admin _ <<<"$line"
    admins+=(--admin "http://127.0.0.1:$admin")
  done
  "$weir" policies apply -f examples/policies "${admins[@]}" >/dev/null || failed=$?
  # The gateways share a control store, so the first one that answers speaks for all.
  for ((i = 1; i < ${#admins[@]}; i += 2)); do
    "$weir" policies ls --admin "${admins[i]}" 2>/dev/null && break
  done
  if [ "$failed" != 0 ]; then
    echo "not all is deployed; make start-rate-limiter starts the gateways" >&2
    exit 1
  fi
}

case ${1:-} in
start) start ;;
deploy) deploy ;;
check) running gateway-1 || running gateway-2 || running gateway-3 ;;
trace) trace "${2:-}" ;;
stop) stop ;;
*)
  echo "usage: scripts/local.sh start|deploy|check|trace URL|stop" >&2
  exit 2
  ;;
esac
