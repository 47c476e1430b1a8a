#!/usr/bin/env bash
# Writes quota.db and written with a real gateway: write.sh BINARY. Each of three runs spends 1 unit of both quotas for the tenant acme.
set -euo pipefail
weir=$(realpath "$1")
here=$(cd "$(dirname "$0")" && pwd)
cd "$(mktemp -d)"
cat - "$here/policies.yaml" >config.yaml <<'YAML'
node: {name: one, data_dir: data}
admin: {address: "127.0.0.1:18080"}
listeners: [{name: web, address: "127.0.0.1:18000"}]
cluster: {enabled: true, bind: "127.0.0.1:17946"}
YAML
for pause in 0 0 16; do # the last run folds the first two
  "$weir" run -c config.yaml >>log 2>&1 &
  curl -fsS --retry 10 --retry-connrefused -H 'x-tenant: acme' 127.0.0.1:18000/
  sleep "$pause"
  kill $!
  wait
done
cp data/quota.db "$here"
date +%s >"$here/written"
