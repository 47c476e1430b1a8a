#!/usr/bin/env bash
# Installs the missing programs of some suites on Debian or Ubuntu: scripts/deps.sh SUITE... | all
# It uses sudo unless it runs as root. A failure is an error only if the variable CI is set.
#
# Debian enables and starts a server when it installs one. So servers are only unpacked, into a directory of their own,
# and apt installs just their libraries. No script of a server's package ever runs, even if this one is interrupted.
set -euo pipefail
umask 022

# Root's tests run PostgreSQL as another user, who may be unable to enter the checkout.
servers=/opt/weir-tests
PATH=$PATH:/usr/sbin:/sbin:$servers/bin

# Each row has a program, how to get it, its packages, and the suites that use it. A release may lack all but the first package.
# The suite "root" has the black-box tests that only root can run.
programs='
redis-server            unpack  redis-server,redis-tools      unit blackbox fleet race long rehearsal bench
redis-cli               unpack  redis-tools                   unit blackbox fleet race long rehearsal bench
initdb                  unpack  postgresql,postgresql-client  unit blackbox fleet long rehearsal kubernetes bench
psql                    unpack  postgresql-client             blackbox
pg_dump                 unpack  postgresql-client             blackbox
pg_restore              unpack  postgresql-client             blackbox
pgbouncer               unpack  pgbouncer                     unit blackbox long
etcd                    unpack  etcd-server                   unit blackbox fleet long kubernetes bench
etcdctl                 unpack  etcd-client                   unit blackbox long bench
knotd                   unpack  knot                          unit blackbox long
influxd                 unpack  influxdb                      blackbox long bench
victoria-metrics        unpack  victoria-metrics              blackbox long
prometheus-alertmanager unpack  prometheus-alertmanager       unit blackbox long
prometheus              unpack  prometheus                    blackbox long
promtool                unpack  prometheus,promtool           long
nginx                   unpack  nginx                         blackbox engines long rehearsal install arm64 bench instructions
caddy                   unpack  caddy                         blackbox
php                     unpack  php-cli                       long
php-fpm                 unpack  php-fpm                       long
haproxy                 unpack  haproxy                       blackbox long rehearsal bench
mkfs.ext4               unpack  e2fsprogs                     root
kcat                    install kcat                          unit blackbox long bench
python3                 install python3                       unit blackbox long
node                    install nodejs                        unit blackbox long lint console
npm                     install npm                           blackbox long lint console
curl                    install curl                          blackbox engines long install kubernetes
openssl                 install openssl                       blackbox long install kubernetes
gtlsclient              install ngtcp2-client                 blackbox long
gunicorn                install gunicorn                      blackbox long rehearsal bench
rackup                  install ruby-rack,ruby-rackup         long
htpasswd                install apache2-utils                 blackbox
mkdocs                  install mkdocs-material               blackbox lint
python3-django          install python3-django                blackbox long
python3-boto3           install python3-boto3                 blackbox
ip                      install iproute2                      root long install kubernetes bench
wrk                     install wrk                           root bench
gcc                     install gcc                           race
/usr/include/stdlib.h   install libc6-dev                     race
puma                    install puma                          long
chromium                install chromium                      long console
buildah                 install buildah                       install
systemd-nspawn          install systemd-container             install
logrotate               install logrotate                     install
pgrep                   install procps                        install
qemu-aarch64            install qemu-user                     arm64
nft                     install nftables                      kubernetes
h2load                  install nghttp2-client                bench instructions
valgrind                install valgrind                      instructions
mypy                    install mypy                          lint
pyflakes3               install pyflakes3                     lint
shellcheck              install shellcheck                    lint
'

is_present() {
  command -v "$1" >/dev/null && return
  case $1 in
  /*) [[ -e $1 ]] ;;
  python3-*) /usr/bin/python3 -c "import ${1#*-}" 2>/dev/null ;; # Debian's Python need not be the first on the PATH.
  initdb) compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null ;;
  php-fpm) compgen -G '/usr/sbin/php-fpm*' >/dev/null ;;
  *) false ;;
  esac
}

# is_wanted succeeds if a requested suite is in the given list.
is_wanted() {
  local suite
  for suite in "${suites[@]}"; do
    [[ " all $1 " != *" $suite "* ]] || return 0
  done
  return 1
}

give_up() {
  echo "deps: $1. To install them on Debian or Ubuntu, run as root: scripts/deps.sh $requested" >&2
  [[ -z ${CI:-} ]] || exit 1
  echo "deps: until then, the tests that need them are skipped" >&2
  exit 0
}

# Without NEEDRESTART_SUSPEND, Ubuntu restarts services after each installation.
apt_as_root() {
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
    apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=120 "$@"
}

# resolve prints those of the packages that this release has. It replaces a metapackage with its default version.
resolve() {
  local package
  for package in "$@"; do
    case $package in
    postgresql* | php-*) LC_ALL=C apt-cache depends "$package" | sed -nE 's/^ *Depends: ((postgresql|php)\S*[0-9]\S*)$/\1/p' ;;
    *) apt-cache show --no-all-versions "$package" 2>/dev/null | sed -n 's/^Package: //p' || true ;;
    esac
  done | sort -u
}

# libraries_of prints the shared libraries and the time zones that the packages depend on.
libraries_of() {
  apt-cache show --no-all-versions "$@" | sed -nE 's/^(Pre-)?Depends: //p' | sed 's/, /\n/g' |
    sed -nE '/^libjs-/d; /^(lib|zlib|tzdata)/p'
}

# satisfy installs dependencies, unless that would upgrade a service, which restarts it.
satisfy() {
  local options=(satisfy --yes --no-remove --no-install-recommends) package
  for package in $(apt-get --simulate "${options[@]}" "$@" | sed -nE 's/^Inst (\S+) \[.*/\1/p'); do
    if dpkg-query --listfiles "$package" | grep -E '^/etc/init\.d/|/systemd/system/.*\.service$' >/dev/null; then
      give_up "apt would upgrade $package and restart its service, so upgrade that package first"
    fi
  done
  apt_as_root "${options[@]}" "$@" >/dev/null
}

unpack() {
  local archive
  downloads=$(mktemp -d) || return
  trap 'rm -rf "$downloads"' EXIT
  (cd "$downloads" && apt-get -qq -o Acquire::Retries=3 download "$@") || return
  "${sudo[@]}" install -d "$servers/bin" "$servers/root" || return
  for archive in "$downloads"/*.deb; do
    "${sudo[@]}" dpkg-deb --extract "$archive" "$servers/root" || return
  done
}

# publish puts an unpacked program on the tests' PATH. It is the last step, so the next run repeats an interrupted one.
publish() {
  local path
  for path in "$servers"/root/{usr/bin,usr/sbin,sbin,usr/lib/postgresql/*/bin}/"$1"{,[0-9]*}; do
    [[ -x $path ]] || continue
    if [[ $1 == prometheus-alertmanager ]]; then
      # It has no flag for the directory of its templates, so this edits the executable. Both paths must have the same length.
      "${sudo[@]}" sed -i 's|/usr/share/prometheus/alertmanager|/opt/weir-tests/alertmanager-files|g' "$path" || return
      "${sudo[@]}" ln -sfn root/usr/share/prometheus/alertmanager "$servers/alertmanager-files" || return
    fi
    "${sudo[@]}" ln -sf "$path" "$servers/bin/$1"
    return
  done
  echo "deps: this release has no $1" >&2
}

requested=${*:?usage: scripts/deps.sh SUITE... | all}
suites=("$@")
sudo=(sudo)
if (($(id -u) == 0)); then
  sudo=()
  if is_wanted "blackbox long"; then suites+=(root); fi
fi
if is_wanted race-all; then suites+=(race unit); fi
if is_wanted gateway-api; then suites+=(kubernetes); fi

missing_tools=() tool_packages=()
missing_servers=() server_packages=()
while read -r program method list used_by; do
  if [[ -z $program ]] || ! is_wanted "$used_by" || is_present "$program"; then
    continue
  fi
  IFS=, read -ra packages <<<"$list"
  if [[ $method == install ]]; then
    missing_tools+=("$program")
    tool_packages+=("${packages[@]}")
  else
    missing_servers+=("$program")
    server_packages+=("${packages[@]}")
  fi
done <<<"$programs"
((${#missing_tools[@]} + ${#missing_servers[@]} > 0)) || exit 0

echo "deps: these tests need programs that are missing."
((${#missing_tools[@]} == 0)) || echo "  To install with apt-get: ${missing_tools[*]}"
((${#missing_servers[@]} == 0)) || echo "  To unpack into $servers, without their services: ${missing_servers[*]}"

command -v apt-get >/dev/null || give_up "this system has no apt-get"
apt_as_root --version >/dev/null 2>&1 || give_up "you are not root, and can't run apt-get through sudo"
apt_as_root update || true # An unrelated source may be broken.

mapfile -t dependencies < <(resolve "${tool_packages[@]}")
mapfile -t archives < <(resolve "${server_packages[@]}")
if ((${#dependencies[@]} + ${#archives[@]} == 0)); then
  [[ ${missing_tools[*]}${missing_servers[*]} != caddy ]] || exit 0 # Older releases of Ubuntu lack it, and it is optional.
  give_up "apt knows none of their packages"
fi
if ((${#archives[@]} > 0)); then
  unpack "${archives[@]}" || give_up "the servers could not be unpacked"
  mapfile -t -O "${#dependencies[@]}" dependencies < <(libraries_of "${archives[@]}")
fi
satisfy "${dependencies[@]}" || give_up "apt-get failed"
for program in "${missing_servers[@]}"; do
  publish "$program" || give_up "$servers is not writable"
done
