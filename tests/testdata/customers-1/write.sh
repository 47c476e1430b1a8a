#!/bin/sh
# Writes data/ with the weir binary in $1. Run it only for a new format, in a copy of this directory.
set -eu
weir=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
cd "$work"
cat >config.yaml <<EOF
node: {name: g, data_dir: data}
admin: {address: "127.0.0.1:28781"}
listeners: [{name: web, address: "127.0.0.1:28780"}]
control: {history: 10}
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: monthly, dimensions: [customer], algorithm: quota, limit: 100, window: month}]
plans: [{name: free}, {name: gold}]
EOF
"$weir" run -c config.yaml >log 2>&1 &
gateway=$!
trap 'kill $gateway 2>/dev/null || true' EXIT
until curl -fs 127.0.0.1:28781/readyz; do kill -0 $gateway; sleep 0.1; done
call() { "$weir" "$@" --admin 127.0.0.1:28781; }

curl -fs -X PUT -H 'Content-Type: application/json' -d '{"limit": 1000}' 127.0.0.1:28781/api/v1/policies/early
printf 'customer,key,scopes\nacme,a-working-key-0123456789,read\nacme,a-revoked-key-0123456789,\n' | call api-keys import - --plan free
call api-keys revoke a-revoked-key-0123456789
call customers set acme --plan gold --limit monthly=5000
for i in 1 2 3 4 5 6 7 8 9 10 11 12; do call customers create "c$i" --plan free; done # these trim the history
curl -fs -H 'X-Api-Key: a-working-key-0123456789' 127.0.0.1:28780/
kill $gateway
wait $gateway

mkdir -p "$here/data"
cp data/control.db data/key-uses "$here/data"
rm -r "$work"
