#!/usr/bin/env bash
# write.sh BINARY COMMIT stores what two gateways of a release leave on their disks and in Redis, and the whole data directory
# of a third one that bills customers. A fourth one sells credit, and leaves its files and a dump of PostgreSQL.
# A fifth one leaves penalties, distinct values and recent counts, and a sixth one many buckets.
# A seventh one leaves a pool's demand history and a posted default. released_data_test.go opens them.
# shellcheck disable=SC2218 # Each part defines weir and call again, for its own gateway.
set -euo pipefail
PATH=$PATH:/opt/weir-tests/bin
binary=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
out=$here/$2
work=$(mktemp -d)
cd "$work"
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$work"' EXIT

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
  *'}:w'*) echo "SET $key $(redis-cli -p 9700 get "$key")" ;;
  *) echo "HSET $key $(redis-cli -p 9700 hgetall "$key" | paste -sd ' ')" ;;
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
rm -f billing/usage-runs/*.idle # Without its idle mark, the run counts as killed while it was busy.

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

# A gateway that sells credit, with its stores in PostgreSQL. Releases before d5005b3 have no top-ups.
[[ $("$binary" customers --help) == *cancel-top-up* ]] || exit 0
programs=$(dirname "$(realpath "$(command -v initdb /usr/lib/postgresql/*/bin/initdb | tail -1)")")
dsn="postgres://weir@127.0.0.1:9750/postgres?sslmode=disable"
unprivileged=()
mkdir postgres
if ((EUID == 0)); then # PostgreSQL refuses to run as root.
  unprivileged=(setpriv --reuid 65534 --regid 65534 --clear-groups)
  chmod 711 .
  chown 65534 postgres
fi
"${unprivileged[@]}" "$programs/initdb" -D postgres -U weir -A trust -E UTF8 --no-locale --no-sync >/dev/null
start_postgres() {
  "${unprivileged[@]}" "$programs/postgres" -D postgres -h 127.0.0.1 -p 9750 -k '' >>postgres.log 2>&1 &
  postgres=$!
  for _ in {1..100}; do
    "$programs/pg_isready" -qd "$dsn" && return
    sleep 0.2
  done
  return 1
}
start_postgres

# The upstream holds a request for /slow until the file "respond" exists. That request then costs 40 units.
python3 - <<'UPSTREAM' 2>/dev/null &
import http.server, os, time

class Upstream(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        slow = self.path == "/slow"
        while slow and not os.path.exists("respond"):
            time.sleep(0.1)
        self.send_response(204)
        self.send_header("x-cost", "40" if slow else "1")
        self.end_headers()

http.server.ThreadingHTTPServer(("127.0.0.1", 9741), Upstream).serve_forever()
UPSTREAM

# The gateway shares the certificate that it finds in acme/. It lasts for a century, so the gateway orders no other.
mkdir -p credit/acme
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -set_serial 4711 -subj /CN=api.weir.test \
  -addext subjectAltName=DNS:api.weir.test -keyout key.pem -out cert.pem 2>/dev/null
cat key.pem cert.pem >credit/acme/api.weir.test

cat - "$here/credit.yaml" >credit.yaml <<CONFIG
node: {name: credit, data_dir: credit}
admin: {address: "127.0.0.1:9714"}
listeners: [{name: web, address: "127.0.0.1:9724"}, {name: secure, address: "127.0.0.1:9725", tls: true}]
cluster: {enabled: true, bind: "127.0.0.1:9734", key: c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q=}
pools: [{name: app, endpoints: [{address: "127.0.0.1:9741"}]}]
control: {postgres: "$dsn"}
usage: {by: [customer], postgres: "$dsn"}
CONFIG
"$binary" run -c credit.yaml >credit.log 2>&1 &
gateway=$!
sleep 5
weir() { "$binary" "$@" --admin 127.0.0.1:9714; }
call() { curl -fsS --fail-early --rate 20/s -H "x-api-key: $1-0123456789abcdef" "127.0.0.1:9724$2" >/dev/null; } # call KEY PATH

cat >keys.csv <<KEYS
customer,plan,key
acme,trial,acme-0123456789abcdef
bob,trial,bob-0123456789abcdef
carol,trial,carol-0123456789abcdef
KEYS
weir api-keys import keys.csv
weir customers set acme --limit credit=+50 --id payment-1
weir customers set acme --limit credit=+7 --id payment-2
weir customers cancel-top-up acme payment-2 --note refunded
call acme '/api?[1-3]'
weir customers set acme --plan prepaid
sleep 2
call acme '/api?[1-5]'
call bob '/local?[1-4]'
call bob '/cluster?[1-6]'

# carol's request runs through a downgrade, and ends while PostgreSQL is down. That leaves late-costs.json.
weir customers set carol --limit credit=+20 --id payment-3
call carol /slow &
slow=$!
sleep 1
weir customers set carol --plan prepaid
sleep 7
kill -INT $postgres
wait $postgres
touch respond
wait $slow
kill $gateway
wait $gateway || true # It can't deliver its last usage.

mkdir -p "$out/credit"
cp credit/{buckets.state,counted-policies.json,late-costs.json,quota.db,secret} "$out/credit"
start_postgres
# The dump has plain statements only, without comments or settings that belong to one version of PostgreSQL.
"$programs/pg_dump" --inserts --no-owner "$dsn" | grep -Ev '^(--|\\|SET |$)' >"$out/credit.sql"

# A gateway with penalties and distinct values, which is killed. Releases before f0d251f have neither.
[[ $("$binary" --help) == *penalties* ]] || exit 0
redis() { redis-cli -p 9700 "$@"; }
redis flushall >/dev/null
cat - "$here/abuse.yaml" >abuse.yaml <<CONFIG
node: {name: abuse, data_dir: abuse}
admin: {address: "127.0.0.1:9716"}
listeners: [{name: web, address: "127.0.0.1:9726"}]
cluster: {enabled: true, bind: "127.0.0.1:9736"}
redis: {addresses: ["127.0.0.1:9700"], timeout: 2s}
CONFIG
"$binary" run -c abuse.yaml >abuse.log 2>&1 &
gateway=$!
sleep 5
call() { curl -sS -H "x-tenant: $1" "127.0.0.1:9726$2" >/dev/null; } # call TENANT PATH

call mallory '/penalty-{local,cluster,strict}?[1-2]'
call bob '/penalty-{local,cluster,strict}?[1-2]'
"$binary" penalties lift bob --admin 127.0.0.1:9716
call acme '/distinct-{local,cluster,strict}?item=[1-3]'
sleep 1
call acme '/downloads?item=[1-5]'
sleep 5

# A save of more than 16 counts goes to the bucket "recent". A smaller save or a shutdown empties that bucket, so other
# items keep the gateway busy until it is killed. If the machine stalls here, the test says to run this script again.
downloads=127.0.0.1:9726/downloads
curl -s --fail-early --rate 500/s "$downloads?item="{'[101-130]','[1-20]','[201-999]'} >/dev/null &
sleep 0.5
kill -9 $gateway
wait $gateway || true

mkdir -p "$out/abuse"
cp abuse/{buckets.state,counted-policies.json,quota.db,secret} "$out/abuse"
quote_lines() { sed "s/.*/'&'/" | paste -sd ' '; }
for key in $(redis keys 'weir:*' | grep -v probe | sort); do
  case $(redis type "$key") in
  string) echo "SET $key $(redis get "$key" | quote_lines)" ;;
  hash) echo "HSET $key $(redis hgetall "$key" | quote_lines)" ;;
  zset) echo "ZADD $key $(redis zrange "$key" 0 -1 withscores | tac | quote_lines)" ;; # ZADD takes each score first.
  esac
done >"$out/abuse-redis.txt"

# A gateway with more buckets than one value of buckets.state holds. Releases before c18e349 write a single value.
cat - "$here/crowd.yaml" >crowd.yaml <<CONFIG
node: {name: crowd, data_dir: crowd}
admin: {address: "127.0.0.1:9717"}
listeners: [{name: web, address: "127.0.0.1:9727"}]
CONFIG
"$binary" run -c crowd.yaml >crowd.log 2>&1 &
gateway=$!
sleep 3
curl -fsS --fail-early '127.0.0.1:9727/?client=[1-22000]' >/dev/null
kill $gateway
wait $gateway
mkdir -p "$out/crowd"
cp crowd/{buckets.state,secret} "$out/crowd"

# A gateway with two days of a pool's demand, and a posted value that equals its default. Releases before 2f15606 keep neither.
[[ $("$binary" forecast --help) == *pool* ]] || exit 0
python3 - <<'UPSTREAM' 2>/dev/null &
import http.server, time

class Upstream(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(1)
        self.send_response(204)
        self.end_headers()

http.server.ThreadingHTTPServer(("127.0.0.1", 9742), Upstream).serve_forever()
UPSTREAM
cat - "$here/demand.yaml" >demand.yaml <<CONFIG
node: {name: demand, data_dir: demand}
admin: {address: "127.0.0.1:9718"}
listeners: [{name: web, address: "127.0.0.1:9728"}]
CONFIG
WEIR_REPLAY_CLOCK=2026-01-05T00:00:00Z "$binary" run -c demand.yaml >demand.log 2>&1 &
gateway=$!
sleep 3
api=127.0.0.1:9718/api/v1
next_hour() { curl -fsS -X POST $api/analytics/step; }

curl -fsS $api/backpressure --json '{"circuit_breaker": {"failure_threshold": 10}}' >/dev/null
for _ in 1 2; do
  next_hour
  "$binary" load --rate 30 --duration 8s http://127.0.0.1:9728/ >/dev/null
  for _ in {1..23}; do next_hour; done
  sleep 2 # The next sample stores the hour.
done
mkdir -p "$out/demand"
"$binary" forecast --json --admin 127.0.0.1:9718 | grep '"demand": [1-9]' # The test needs this peak.
kill $gateway
wait $gateway
cp demand/{analytics-replay.state,control.db} "$out/demand"
