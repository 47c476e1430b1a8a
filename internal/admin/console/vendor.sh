#!/bin/sh
# Copies the Preact of package.json to web/lib. Browsers can't resolve the bare import in hooks, so it becomes a path.
set -eu
cd "$(dirname "$0")"
from=node_modules/preact
sed '/sourceMappingURL/d' $from/dist/preact.mjs >web/lib/preact.js
sed '/sourceMappingURL/d; s|from"preact"|from"./preact.js"|' $from/hooks/dist/hooks.mjs >web/lib/hooks.js
cp $from/LICENSE web/lib/LICENSE.txt
