# The Debian package. packaging/package.sh fills dist/stage and sets the variables.
name: weir
version: ${PACKAGE_VERSION}
version_schema: none
arch: ${PACKAGE_ARCH}
maintainer: ${PACKAGE_MAINTAINER}
section: net
license: Apache-2.0
description: |-
  API gateway with rate limiting and traffic shaping
  Weir terminates TLS, routes requests to health-checked pools, and rejects
  over-limit requests before they reach your servers.
depends: [passwd, procps]
recommends: [ca-certificates, logrotate]
umask: 0o022
contents:
  - {src: dist/stage/usr, dst: /usr, type: tree}
  - {src: dist/stage/config.yaml, dst: /etc/weir/config.yaml, type: config|noreplace, file_info: {mode: 0644}}
  - {src: packaging/weir.service, dst: /usr/lib/systemd/system/weir.service, file_info: {mode: 0644}}
  - {src: packaging/weir.socket, dst: /usr/lib/systemd/system/weir.socket, file_info: {mode: 0644}}
  - {src: packaging/logrotate, dst: /etc/logrotate.d/weir, type: config|noreplace, file_info: {mode: 0644}}
scripts:
  postinstall: packaging/postinst
  preremove: packaging/prerm
  postremove: packaging/postrm
