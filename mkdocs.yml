# make docs builds this site. The hooks derive its menu from docs/README.md.
site_name: weir
docs_dir: bin/site-source
site_dir: bin/site
use_directory_urls: false
theme:
  name: material
  font: false
  logo: assets/icon.svg
  favicon: assets/icon.svg
  features: [navigation.top]
extra: {generator: false}
extra_css: [assets/site.css]
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the anchors that GitHub generates
hooks: [scripts/site/hooks.py]
