#!/usr/bin/env bash
# Unpacks the distribution's Prometheus and Alertmanager into bin/monitoring, unless they are installed.
# This needs no root and starts no service. apt checks the packages' signatures.
set -euo pipefail
cd "$(dirname "$0")/.."
target=$PWD/bin/monitoring
PATH=$PATH:$target/usr/bin
have() { command -v "$1" >/dev/null; }
if have prometheus && have promtool && { have prometheus-alertmanager || have alertmanager; }; then
  exit 0
fi
fail() {
  echo "$1. Put prometheus, promtool and alertmanager on your PATH, or use deploy/compose.yaml." >&2
  exit 1
}
have apt-get || fail "Fetching Prometheus needs apt-get"

echo "Fetching Prometheus and Alertmanager into bin/monitoring"
mkdir -p bin
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial
# The system's package lists may be missing or stale, and only root can update them. Its update hooks must not run for ours.
cat >apt.conf <<END
Dir::State::Lists "$work/lists";
Dir::Cache "$work";
Dir::Cache::pkgcache "pkgcache.bin";
Acquire::Languages "none";
Acquire::Retries "3";
#clear APT::Update;
END
export LC_ALL=C
apt-get -c apt.conf -qq update 2>log || true # an unrelated source may be broken
# Prometheus's web pages link to files in other packages.
mapfile -t extras < <(apt-cache -c apt.conf depends --recurse --important prometheus | grep -E '^(libjs-|fonts-|promtool$)')
apt-get -c apt.conf -qq download prometheus prometheus-alertmanager "${extras[@]}" 2>>log || {
  cat log >&2
  fail "The download failed"
}
for package in *.deb; do
  dpkg-deb -x "$package" root
done
# Debian's Alertmanager has no flag for the directory of its templates. Relocate it to a path of the same length.
sed -i 's|/usr/share/prometheus/alertmanager|bin/monitoring/alertmanager-assets|g' root/usr/bin/prometheus-alertmanager
ln -s usr/share/prometheus/alertmanager root/alertmanager-assets
rm -rf "$target"
mv root "$target"
