#!/usr/bin/env bash
# Lists the files of the manual, and the examples that its pages link to.
set -euo pipefail
cd "$(dirname "$0")/../.."
find README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE Dockerfile config.example.yaml docs deploy examples \
  deploy/packaging/{weir.service,weir.socket,logrotate} -path deploy/packaging -prune -o -type f -print | sort
