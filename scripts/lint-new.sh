#!/usr/bin/env bash
# Runs golangci-lint on the lines that are new since a commit, and shellcheck on the scripts that have such lines.
# Usage: scripts/lint-new.sh PACKAGE@VERSION COMMIT MODULE...
# GOLANGCI_BIN names a binary to use, which saves building the package.
set -euo pipefail
cd "$(dirname "$0")/.."
usage='usage: scripts/lint-new.sh PACKAGE@VERSION COMMIT MODULE...'
linter=${1:?$usage}
since=${2:?$usage}
shift 2

if ! git cat-file -e "$since^{commit}" 2>/dev/null; then
  echo "golangci-lint: NOT CHECKED: this checkout lacks commit $since; use a full clone, or git fetch --unshallow"
  if [ -e .git ] || [ -n "${CI:-}" ]; then exit 1; fi
  exit 0 # a source archive has no history to fetch
fi

# Its cache keeps the paths of findings. Shared with another checkout, it would name files that the diff lacks, and hide them.
export GOLANGCI_LINT_CACHE=$PWD/bin/golangci-cache
if [ -z "${GOLANGCI_BIN:-}" ]; then
  GOBIN=$PWD/bin "${GO:-go}" install "$linter"
  GOLANGCI_BIN=$PWD/bin/golangci-lint
fi

changed_files() {
  git diff --name-only --diff-filter=d "$since" -- "$@"
  git ls-files --others --exclude-standard -- "$@"
}

# new_lines prints a patch whose additions are the new lines of Go code below the current folder. Git marks the lines that only
# moved, also between files, and they become context.
new_lines() {
  local escape=$'\e'
  git -c color.diff.newMoved=blue diff --color=always --color-moved=blocks --color-moved-ws=ignore-all-space \
    --relative --find-renames -l0 --no-ext-diff --src-prefix=a/ --dst-prefix=b/ "$since" -- '*.go' |
    sed -e "s/^$escape\[34m+/ /" -e "s/$escape\[[0-9;]*m//g"
  git ls-files --others --exclude-standard -z -- '*.go' | xargs -0 -r -n 1 git diff --no-index /dev/null || true # Differences are no error.
}

status=0
echo shellcheck
changed_files '*.sh' .ci/run | xargs -r -d '\n' shellcheck --external-sources || status=1

# Only a package with a changed file can have new lines.
changed=$(changed_files '*.go' | xargs -r dirname | sort -u)
root=$(pwd -P)
patch=$(mktemp)
trap 'rm -f "$patch"' EXIT
for module in "$@"; do
  mapfile -t packages < <("${GO:-go}" -C "$module" list -e -f '{{.Dir}}' ./... | xargs -d '\n' realpath |
    grep -Fx -f <(xargs -r realpath -m <<<"$changed"))
  ((${#packages[@]} > 0)) || continue
  echo "golangci-lint $module"
  (cd "$module" && new_lines >"$patch" && "$GOLANGCI_BIN" run --config "$root/.golangci.yml" --new-from-patch "$patch" \
    --allow-parallel-runners --show-stats=false "${packages[@]}") || status=1
done
exit "$status"
