#!/usr/bin/env bash
# write.sh BINARY COMMIT stores what two gateways of a release leave on their disks and in Redis, for released_data_test.go.
set -euo pipefail
binary=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
out=$here/$2
work=$(mktemp -d)
cd "$work"
trap 'kill $(jobs -p) 2>/dev/null; rm -rf "$work"' EXIT

redis-server --bind 127.0.0.1 --port 9700 --save '' >/dev/null &
for n in 1 2; do
  cat - "$here/policies.yaml" >$n.yaml <<CONFIG
node: {name: g$n, data_dir: g$n}
admin: {address: "127.0.0.1:971$n"}
listeners: [{name: web, address: "127.0.0.1:972$n"}]
cluster: {enabled: true, bind: "127.0.0.1:973$n", join: ["127.0.0.1:9731", "127.0.0.1:9732"]}
redis: {addresses: ["127.0.0.1:9700"], timeout: 2s}
CONFIG
  "$binary" run -c $n.yaml >$n.log 2>&1 &
  gateways+=($!)
done
sleep 5

spend() { # spend GATEWAY TENANT PLAN REQUESTS
  curl -fsS --fail-early --rate 50/s -H "x-tenant: $2" -H "x-plan: $3" "127.0.0.1:972$1/{local,cluster,strict,fixed,sliding}?[1-$4]" >/dev/null
}
spend 1 bob free 30
spend 1 acme free 50
spend 1 carol gold 40
spend 1 carol free 10
spend 2 bob free 5
spend 2 acme free 6
spend 2 carol gold 7
spend 2 carol free 8
sleep 1
kill "${gateways[@]}"
wait "${gateways[@]}"

for n in 1 2; do
  mkdir -p "$out/g$n"
  cp g$n/quota.db g$n/secret "$out/g$n"
done
for key in $(redis-cli -p 9700 keys 'weir:*' | grep -v probe | sort); do
  case $key in
  *}:w*) echo SET "$key" $(redis-cli -p 9700 get "$key") ;;
  *) echo HSET "$key" $(redis-cli -p 9700 hgetall "$key") ;;
  esac
done >"$out/redis.txt"
