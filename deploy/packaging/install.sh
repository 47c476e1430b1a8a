#!/usr/bin/env bash
# Installs a weir binary with its man page, shell completions and manual, or removes them.
#
#   deploy/packaging/install.sh PREFIX BINARY [NATIVE]   NATIVE is a weir that runs here, if BINARY is for another processor
#   deploy/packaging/install.sh PREFIX --remove
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
prefix=$1 binary=$2 native=${3:-$2}

# put MODE PATH COMMAND... installs the command's output.
put() {
  local mode=$1 path=$prefix/$2
  if [[ $binary == --remove ]]; then
    rm -f "$path"
    return
  fi
  # Renaming replaces a binary even while it runs.
  if ! { mkdir -p "${path%/*}" && "${@:3}" >"$path.new" && chmod "$mode" "$path.new" && mv -f "$path.new" "$path"; }; then
    rm -f "$path.new"
    echo "cannot install $path; without root, use: make install PREFIX=\$HOME/.local" >&2
    exit 1
  fi
}
man_page() { "$native" man | gzip -9n; }

put 755 bin/weir cat "$binary"
put 644 share/man/man1/weir.1.gz man_page
put 644 share/bash-completion/completions/weir "$native" completion bash
put 644 share/fish/vendor_completions.d/weir.fish "$native" completion fish
put 644 share/zsh/site-functions/_weir "$native" completion zsh
put 644 share/doc/weir/changelog.gz gzip -9nc CHANGELOG.md
put 644 share/doc/weir/copyright cat LICENSE

# The manual, with the files that its pages link to.
deploy/packaging/manual.sh | while read -r file; do
  put 644 "share/doc/weir/$file" cat "$file"
done
