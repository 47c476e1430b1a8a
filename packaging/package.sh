#!/usr/bin/env bash
# Builds static binaries and packs them into dist/: packaging/package.sh VERSION
#
#   linux     a .deb and a tarball; GOARCH chooses another processor
#   darwin    tarballs for amd64 and arm64
#   windows   zip files for amd64 and arm64
#   freebsd   tarballs for amd64 and arm64
#
# SYSTEMS chooses among these. The default is all but freebsd.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
version=${1:?usage: packaging/package.sh VERSION}
systems=${SYSTEMS:-linux darwin windows}
go=${GO:-go}
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.47.0

fail() {
  echo "$*" >&2
  exit 1
}

for system in $systems; do
  case $system in
    linux | darwin | freebsd) ;;
    windows) command -v zip >/dev/null || fail "the archives for Windows need zip: install it, or set SYSTEMS='linux darwin'" ;;
    *) fail "SYSTEMS names $system: choose among linux, darwin, windows and freebsd" ;;
  esac
done

export PACKAGE_VERSION PACKAGE_ARCH PACKAGE_MAINTAINER
PACKAGE_ARCH=$("$go" env GOARCH)
unset GOARCH GOOS
PACKAGE_MAINTAINER=${MAINTAINER:-$(git log -1 --format='%cn <%ce>' 2>/dev/null || echo 'weir maintainers')}
# dpkg must sort versions correctly: 1.0~rc1 is older than 1.0, and commits without a tag go by their date.
if [[ $version =~ ^v?[0-9]+\. ]]; then
  PACKAGE_VERSION=$(sed -E 's/^v//; s/-(alpha|beta|rc)/~\1/; s/-/+/g' <<<"$version")
else
  date=$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d%H%M%S 2>/dev/null || date -u +%Y%m%d%H%M%S)
  PACKAGE_VERSION=0~$date+${version//[^A-Za-z0-9]/.}
fi

stage=$PWD/dist/stage
native=$stage/native # a weir that runs here, to print the man page and the completions
rm -rf "$stage"
mkdir -p "$stage"
trap 'rm -rf "$stage"' EXIT

# build SYSTEM PROCESSOR leaves the binary in $stage/weir, and sets the name of its archive.
build() {
  name=weir_${PACKAGE_VERSION}_$1_$2
  rm -f "$stage/weir"
  CGO_ENABLED=0 GOOS=$1 GOARCH=$2 "$go" build -trimpath -ldflags "-X main.version=$version" -o "$stage/weir" .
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
  packaging/install.sh "$stage/$name" "$stage/weir" "$native"
  tar -C "$stage" --owner=0 --group=0 -czf "dist/$name.tar.gz" "$name"
  echo "created tarball: dist/$name.tar.gz"
}

# deb packs the files of the last tarball.
deb() {
  mv "$stage/$name" "$stage/usr"
  mv "$stage"/usr/share/zsh/{site-functions,vendor-completions} # where Debian's zsh looks
  (cd "$stage" && "$native" init &>/dev/null)
  "$go" run "$nfpm" package --config packaging/nfpm.yaml --packager deb --target dist/
}

zipfile() {
  build "$1" "$2"
  mkdir "$stage/$name"
  mv "$stage/weir" "$stage/$name/weir.exe"
  packaging/manual.sh | tar -cf - -T - | tar -xf - -C "$stage/$name"
  "$native" completion powershell >"$stage/$name/completion.ps1"
  rm -f "dist/$name.zip" # zip would add to it
  (cd "$stage" && zip -qrX "../$name.zip" "$name")
  echo "created zip file: dist/$name.zip"
}

for system in $systems; do
  case $system in
    linux)
      tarball linux "$PACKAGE_ARCH"
      deb
      ;;
    windows) for processor in amd64 arm64; do zipfile windows $processor; done ;;
    *) for processor in amd64 arm64; do tarball "$system" $processor; done ;;
  esac
done
