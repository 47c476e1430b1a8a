#!/usr/bin/env bash
# Builds a static Linux binary and packs it into dist/ as a .deb and a tarball: packaging/package.sh VERSION
# GOARCH chooses another processor.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
version=${1:?usage: packaging/package.sh VERSION}
go=${GO:-go}
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.47.0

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

stage=$PWD/dist/stage name=weir_${PACKAGE_VERSION}_linux_$PACKAGE_ARCH
rm -rf "$stage"
trap 'rm -rf "$stage"' EXIT

CGO_ENABLED=0 GOOS=linux GOARCH=$PACKAGE_ARCH "$go" build -trimpath -ldflags "-X main.version=$version" -o "$stage/weir" .
native=$stage/weir
if ! "$native" version &>/dev/null; then
  native=$stage/native
  "$go" build -ldflags "-X main.version=$version" -o "$native" .
fi
packaging/install.sh "$stage/$name" "$stage/weir" "$native"
tar -C "$stage" --owner=0 --group=0 -czf "dist/$name.tar.gz" "$name"
echo "created tarball: dist/$name.tar.gz"

mv "$stage/$name" "$stage/usr"
mv "$stage"/usr/share/zsh/{site-functions,vendor-completions} # where Debian's zsh looks
(cd "$stage" && "$native" init &>/dev/null)
"$go" run "$nfpm" package --config packaging/nfpm.yaml --packager deb --target dist/
