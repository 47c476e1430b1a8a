#!/usr/bin/env bash
# Runs every fuzz target of the main module for the given time each: scripts/fuzz.sh 3s. Stops at the first that fails.
# With FUZZCOVER=weir only weir's packages guide the fuzzer, so the dependencies are not compiled a second time.
set -euo pipefail
cd "$(dirname "$0")/.."
time=${1:?usage: scripts/fuzz.sh TIME [REGEXP]   (3s, 1m; only targets that match)}
only=${2:-.}

targets=$(grep -rHoE --include='*_test.go' --exclude-dir=bench --exclude-dir=peers '^func Fuzz[A-Za-z0-9_]*' . |
  sed -E 's|^(.*)/[^/]*:func (Fuzz.*)$|\1 \2|' | sort -u | grep -E "$only") || {
  echo "fuzz: no target matches $only" >&2
  exit 1
}
case ${FUZZCOVER:-all} in
  all) instrument=(-fuzz .) ;;
  weir) instrument=('-gcflags=weir/...=-d=libfuzzer') ;;
  *)
    echo "fuzz: FUZZCOVER is all or weir, not $FUZZCOVER" >&2
    exit 2
    ;;
esac
corpus=$(go env GOCACHE)/fuzz/weir # where go test keeps it
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

count=0
built=
while read -r dir name; do
  if [[ $dir != "$built" ]]; then
    go test -c -vet=off "${instrument[@]}" -ldflags='-s -w' -o "$work/test" "$dir"
    built=$dir
  fi
  if ! out=$(cd "$dir" && "$work/test" -test.paniconexit0 -test.run '^$' -test.fuzz "^$name\$" -test.fuzztime "$time" \
    -test.fuzzcachedir "$corpus/$dir" 2>&1 </dev/null); then
    # Go before 1.27 sometimes reports its own end of the fuzz time as a failure, with these two lines (golang/go#75804).
    if ! grep -A1 "^--- FAIL: $name (" <<<"$out" | grep -qx "    context deadline exceeded"; then
      printf 'fuzz %s\n%s\n' "$dir" "$out" >&2
      exit 1
    fi
  fi
  printf 'fuzz %-24s %-28s %s\n' "$dir" "$name" "$(grep -oE 'execs: [0-9]+' <<<"$out" | tail -1)"
  count=$((count + 1))
done <<<"$targets"
echo "fuzz: $count targets, $time each, nothing found"
