# make docs builds this site. Its pages are linked from docs/README.md.
site_name: weir
docs_dir: bin/site-source
site_dir: bin/site
use_directory_urls: false
theme: {name: mkdocs, highlightjs: false}
nav:
  - Overview: README.md
  - Manual: docs/README.md
  - Patterns: docs/patterns.md
  - Configuration: docs/config.md
  - Upgrading: CHANGELOG.md
