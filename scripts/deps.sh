#!/usr/bin/env bash
# Installs what the tests and benchmarks need on Debian or Ubuntu, and only what is missing. Uses sudo unless run as root.
# If it cannot install them, it prints the command. That is an error only if the variable CI is set.
set -euo pipefail

PATH=$PATH:/usr/sbin:/sbin

# command → package
wanted=(make:make gcc:gcc curl:curl git:git nginx:nginx-light haproxy:haproxy redis-server:redis-server redis-cli:redis-tools kcat:kcat wrk:wrk h2load:nghttp2-client ip:iproute2 taskset:util-linux mkfs.ext4:e2fsprogs etcd:etcd-server etcdctl:etcd-client pgbouncer:pgbouncer)
wanted+=(influxd:influxdb victoria-metrics:victoria-metrics prometheus-alertmanager:prometheus-alertmanager)
wanted+=(prometheus:prometheus)
wanted+=(gtlsclient:ngtcp2-client)
wanted+=(knotd:knot)
wanted+=(gunicorn:gunicorn rackup:ruby-rack php:php-cli puma:puma)
wanted+=(htpasswd:apache2-utils)
wanted+=(nft:nftables openssl:openssl python3:python3)
wanted+=(buildah:buildah systemd-nspawn:systemd-container logrotate:logrotate qemu-aarch64:qemu-user)
wanted+=(node:nodejs npm:npm chromium:chromium mkdocs:mkdocs-material mypy:mypy pyflakes3:pyflakes3)

packages=()
for pair in "${wanted[@]}"; do
  command -v "${pair%%:*}" >/dev/null || packages+=("${pair#*:}")
done
# Debian keeps PostgreSQL's server programs off the PATH.
command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || packages+=(postgresql)
compgen -G '/usr/sbin/php-fpm*' >/dev/null || packages+=(php-fpm)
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

give_up() {
  local package line="apt-get update && apt-get install --no-install-recommends"
  for package in "${packages[@]}"; do
    [[ $package != \?* ]] || package="'$package'"
    line+=" $package"
  done
  printf 'deps: %s. To install the missing packages on Debian or Ubuntu, run as root:\n\n  %s\n\n' "$1" "$line" >&2
  [[ -z ${CI:-} ]] || exit 1
  echo "deps: until then, the tests that need them are skipped" >&2
  exit 0
}

command -v apt-get >/dev/null || give_up "this system has no apt-get"
apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq)
if (($(id -u) != 0)); then
  command -v sudo >/dev/null || give_up "you are not root, and this system has no sudo"
  apt=(sudo "${apt[@]}")
fi
echo "deps: the tests need ${packages[*]}; installing them with apt-get"
"${apt[@]}" --version >/dev/null || give_up "you are not permitted to run apt-get"
for try in 1 2 3; do
  if "${apt[@]}" update && "${apt[@]}" install -y --no-install-recommends "${packages[@]}"; then
    exit 0
  fi
  echo "deps: attempt $try failed" >&2
  sleep $((try * 5))
done
give_up "apt-get failed"
