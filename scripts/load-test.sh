#!/usr/bin/env bash
# Loads the gateways of `make start-rate-limiter`. -rate is per gateway, and -targets lists other addresses.
# Other flags go to weir load, with one dash or two.
set -euo pipefail
cd "$(dirname "$0")/.."
rate=150
targets=127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003
admin=127.0.0.1:8081
user='x-user-id: load-test'
flags=(--duration 5s)

while (($#)); do
  flag=$1
  shift
  [[ $flag == -[a-z][a-z]* ]] && flag=-$flag
  case $flag in --rate=* | --targets=* | --header=* | --conns=*)
    set -- "${flag#*=}" "$@"
    flag=${flag%%=*}
    ;;
  esac
  case $flag in
  --rate | -r) rate=${1:?-rate needs a number} && shift ;;
  --targets) targets=${1:?-targets needs addresses} admin= && shift ;;
  --header | -H) flags+=(--header) user= ;;
  --conns) flags+=(--connections) ;;
  *) flags+=("$flag") ;;
  esac
done

urls=()
for target in ${targets//,/ }; do urls+=("http://$target/orders/17"); done
rate=$(LC_ALL=C awk -v r="$rate" -v n="${#urls[@]}" 'BEGIN { print (r == r + 0 ? (r ? r : 150) * n : r) }')

bin/weir load "${urls[@]}" --rate "$rate" --admin "$admin" -H 'Host: api.example.com' ${user:+-H "$user"} "${flags[@]}" || {
  status=$?
  [ "$status" = 1 ] && echo "Are the gateways running? make start-rate-limiter starts them." >&2
  exit "$status"
}
cat >&2 <<'TEXT'

Next:  make load-test LOADFLAGS="-rate 500 -tenants acme=8,globex -keys 20 -distribution zipf"
       make monitoring
       bin/weir demo NAME, or make demos for all of them:
         distributed, adaptive, backpressure, tenants, hierarchy, shaping, failure, performance
TEXT
