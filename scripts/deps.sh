#!/usr/bin/env bash
# Installs what the tests and benchmarks need on Debian or Ubuntu, and only what is missing. Uses sudo unless run as root.
set -euo pipefail

PATH=$PATH:/usr/sbin:/sbin

# command → package
wanted=(make:make gcc:gcc curl:curl git:git nginx:nginx-light haproxy:haproxy redis-server:redis-server redis-cli:redis-tools kcat:kcat wrk:wrk h2load:nghttp2-client ip:iproute2 taskset:util-linux mkfs.ext4:e2fsprogs etcd:etcd-server etcdctl:etcd-client pgbouncer:pgbouncer)
wanted+=(influxd:influxdb victoria-metrics:victoria-metrics prometheus-alertmanager:prometheus-alertmanager)
wanted+=(prometheus:prometheus)
wanted+=(gtlsclient:ngtcp2-client)
wanted+=(knotd:knot)
wanted+=(gunicorn:gunicorn rackup:ruby-rack php:php-cli)
wanted+=(htpasswd:apache2-utils)
wanted+=(nft:nftables openssl:openssl python3:python3)
wanted+=(buildah:buildah systemd-nspawn:systemd-container logrotate:logrotate)
wanted+=(node:nodejs npm:npm chromium:chromium)

packages=()
for pair in "${wanted[@]}"; do
  command -v "${pair%%:*}" >/dev/null || packages+=("${pair#*:}")
done
# Debian keeps PostgreSQL's server programs off the PATH.
command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || packages+=(postgresql)
# Newer releases have promtool in a package of its own.
command -v promtool >/dev/null || packages+=('?name(^promtool$)')
# Older releases of Ubuntu have no Caddy, and its tests are then skipped.
command -v caddy >/dev/null || packages+=('?name(^caddy$)')
# Debian installs Django and boto3 for its own Python, which need not be the first on the PATH.
/usr/bin/python3 -c 'import django' 2>/dev/null || packages+=(python3-django)
/usr/bin/python3 -c 'import boto3' 2>/dev/null || packages+=(python3-boto3)
# The race detector links against the C library's headers.
[[ -e /usr/include/stdlib.h ]] || packages+=(libc6-dev)

if ((${#packages[@]} == 0)); then
  echo "deps: nothing is missing"
  exit 0
fi
echo "deps: the tests need ${packages[*]}; installing them with apt-get"
apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq)
((EUID == 0)) || apt=(sudo "${apt[@]}")
if ! command -v apt-get >/dev/null || ! "${apt[@]}" --version >/dev/null; then
  echo "deps: that needs apt-get, and root or sudo. Install them yourself, or run 'make quick', which needs only Go." >&2
  exit 1
fi
for try in 1 2 3; do
  if "${apt[@]}" update && "${apt[@]}" install -y --no-install-recommends "${packages[@]}"; then
    exit 0
  fi
  echo "deps: attempt $try failed" >&2
  sleep $((try * 5))
done
exit 1
