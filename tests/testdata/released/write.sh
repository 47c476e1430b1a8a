#!/usr/bin/env bash
# write.sh BINARY COMMIT stores what two gateways of a release leave on their disks and in Redis, and the whole data directory
# of a third one that bills customers. released_data_test.go opens them.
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

# A lone gateway with customers and invoices. Releases before 1fe6e86 have no customers.
"$binary" customers --help | grep -q 'weir customers create' || exit 0
cat - "$here/billing.yaml" >billing.yaml <<CONFIG
node: {name: billing, data_dir: billing}
admin: {address: "127.0.0.1:9713"}
listeners: [{name: web, address: "127.0.0.1:9723"}]
events: {webhooks: [{name: billing, url: "http://127.0.0.1:9740", types: [limit.reached]}]}
CONFIG
python3 - <<'HOOK' 2>/dev/null &
import http.server

class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        refused = b'"subject":"bob' in self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(400 if refused else 204)
        self.end_headers()

http.server.HTTPServer(("127.0.0.1", 9740), Hook).serve_forever()
HOOK
start() {
  "$binary" run -c billing.yaml >>billing.log 2>&1 &
  gateway=$!
  sleep 3
}
weir() { "$binary" "$@" --admin 127.0.0.1:9713; }
call() { curl -sS -H "x-api-key: $1-0123456789abcdef" "127.0.0.1:9723/api?[1-$2]" >/dev/null; } # call KEY REQUESTS

start
cat >keys.csv <<KEYS
customer,plan,key
acme,gold,acme-0123456789abcdef
bob,free,bob-0123456789abcdef
carol,free,carol-0123456789abcdef
dave,free,dave-0123456789abcdef
KEYS
weir api-keys import keys.csv
weir customers set acme --limit monthly=70
weir customers suspend dave
weir block tenant=mallory --note scraper
call acme 7
sleep 3
kill -9 $gateway # leaves a gap in usage-runs/
wait $gateway || true

start
weir usage accept "$(weir usage gaps --json | grep -om1 '"id": *"[0-9a-f]*' | grep -o '[0-9a-f]*$')" --note "killed on purpose"
call acme 1
call bob 3 # the webhook refuses bob's limit.reached, and then takes carol's
sleep 2
call carol 3
sleep 15
weir events set-aside
[[ -d billing/events/set-aside ]]
weir invoice close --month "$(date -u +%Y-%m)" --early
kill $gateway
wait $gateway
cp -r billing "$out"
