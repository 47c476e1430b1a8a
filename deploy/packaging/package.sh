#!/usr/bin/env bash
# Builds static binaries and packs them into dist/: deploy/packaging/package.sh VERSION
#
#   linux     a .deb and a tarball; GOARCH chooses another processor
#   darwin    tarballs for amd64 and arm64
#   windows   zip files for amd64 and arm64
#   freebsd   tarballs for amd64 and arm64
#
# SYSTEMS chooses among these. The default is all but freebsd.
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
version=${1:?usage: deploy/packaging/package.sh VERSION}
systems=${SYSTEMS:-linux darwin windows}
go=${GO:-go}

fail() {
  echo "$*" >&2
  exit 1
}

for system in $systems; do
  case $system in
    darwin | freebsd) ;;
    linux) command -v dpkg-deb >/dev/null || fail "the .deb needs dpkg-deb: install dpkg, or set SYSTEMS='darwin windows'" ;;
    windows) command -v zip >/dev/null || fail "the archives for Windows need zip: install it, or set SYSTEMS='linux darwin'" ;;
    *) fail "unknown system $system in SYSTEMS: use linux, darwin, windows or freebsd" ;;
  esac
done

package_arch=$("$go" env GOARCH)
unset GOARCH GOOS
maintainer=${MAINTAINER:-$(git log -1 --format='%cn <%ce>' 2>/dev/null || echo 'weir maintainers')}
package_version=$(deploy/packaging/version.sh --deb "$version")

stage=$PWD/dist/stage
native=$stage/native # a weir that runs here, to print the man page and the completions
rm -rf "$stage"
mkdir -p "$stage"
trap 'rm -rf "$stage"' EXIT

# build SYSTEM PROCESSOR leaves the binary in $stage/weir, and sets the name of its archive.
build() {
  name=weir_${package_version}_$1_$2
  rm -f "$stage/weir"
  # Stack traces and profiles take their names from the runtime's own table, which -s and -w keep.
  CGO_ENABLED=0 GOOS=$1 GOARCH=$2 "$go" build -trimpath -pgo=deploy/packaging/cpu.pgo -ldflags "-s -w -X main.version=$version" -o "$stage/weir" .
  if [[ -e $native ]]; then
    return
  elif [[ $1/$2 == "$("$go" env GOHOSTOS)/$("$go" env GOHOSTARCH)" ]]; then
    cp "$stage/weir" "$native"
  else
    "$go" build -ldflags "-X main.version=$version" -o "$native" .
  fi
}

tarball() {
  build "$1" "$2"
  deploy/packaging/install.sh "$stage/$name" "$stage/weir" "$native"
  tar -C "$stage" --owner=0 --group=0 -czf "dist/$name.tar.gz" "$name"
  echo "created tarball: dist/$name.tar.gz"
}

# debian_arch prints Debian's name for a Go processor.
debian_arch() {
  case $1 in
    386) echo i386 ;;
    arm) echo armhf ;;
    ppc64le) echo ppc64el ;;
    mipsle | mips64le) echo "${1%le}el" ;;
    *) echo "$1" ;;
  esac
}

# deb packs the files of the last tarball.
deb() {
  local root=$stage/deb arch
  arch=$(debian_arch "$package_arch")
  mkdir -p "$root"/{DEBIAN,etc/weir,etc/logrotate.d}
  mv "$stage/$name" "$root/usr"
  mv "$root"/usr/share/zsh/{site-functions,vendor-completions} # where Debian's zsh looks
  mkdir -p "$root/usr/lib/systemd/system"
  install -m 644 deploy/packaging/weir.{service,socket} "$root/usr/lib/systemd/system"
  install -m 644 deploy/packaging/logrotate "$root/etc/logrotate.d/weir"
  (cd "$stage" && "$native" init &>/dev/null)
  install -m 644 "$stage/config.yaml" "$root/etc/weir"

  install -m 755 deploy/packaging/{postinst,prerm,postrm} "$root/DEBIAN"
  printf '%s\n' /etc/weir/config.yaml /etc/logrotate.d/weir >"$root/DEBIAN/conffiles"
  (cd "$root" && find usr -type f -exec md5sum {} + >DEBIAN/md5sums)
  cat >"$root/DEBIAN/control" <<END
Package: weir
Version: $package_version
Section: net
Priority: optional
Architecture: $arch
Maintainer: $maintainer
Installed-Size: $(du -sk "$root" | cut -f1)
Depends: passwd, procps
Recommends: ca-certificates, logrotate
Description: API gateway with rate limiting and traffic shaping
 Weir terminates TLS, routes requests to health-checked pools, and rejects
 over-limit requests before they reach your servers.
END
  # Every dpkg reads gzip, whereas Debian 11 can't read Ubuntu's default.
  dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "dist/weir_${package_version}_$arch.deb"
}

zipfile() {
  build "$1" "$2"
  mkdir "$stage/$name"
  mv "$stage/weir" "$stage/$name/weir.exe"
  deploy/packaging/manual.sh | tar -cf - -T - | tar -xf - -C "$stage/$name"
  "$native" completion powershell >"$stage/$name/completion.ps1"
  rm -f "dist/$name.zip" # zip would add to it
  (cd "$stage" && zip -qrX "../$name.zip" "$name")
  echo "created zip file: dist/$name.zip"
}

for system in $systems; do
  case $system in
    linux)
      tarball linux "$package_arch"
      deb
      ;;
    windows) for processor in amd64 arm64; do zipfile windows $processor; done ;;
    *) for processor in amd64 arm64; do tarball "$system" $processor; done ;;
  esac
done
