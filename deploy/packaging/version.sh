#!/usr/bin/env bash
# Prints the current version. `deploy/packaging/version.sh --deb VERSION` prints a version in the form that dpkg sorts correctly.
set -euo pipefail
cd "$(dirname "$0")/../.."

if [[ ${1:-} != --deb ]]; then
  sed -nE 's/^const Version = "(.*)"/\1/p' internal/base/release/release.go
  exit
fi

version=${2:?usage: deploy/packaging/version.sh --deb VERSION}
epoch=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
date=$(date -u -d "@$epoch" +%Y%m%d%H%M%S 2>/dev/null || date -u -r "$epoch" +%Y%m%d%H%M%S) # GNU, or else BSD

# A tilde sorts below everything, so 1.0~dev and 1.0~rc1 are older than 1.0. Development builds sort by date.
if [[ $version =~ ^v?[0-9]+\. ]]; then
  sed -E "s/^v//; s/-dev$/~dev$date/; s/-(alpha|beta|rc)/~\1/; s/-/+/g" <<<"$version"
else
  echo "0~$date+${version//[^A-Za-z0-9]/.}"
fi
