node: {buffer_disk: 10KiB}
listeners: [{name: web, address: ":8000"}]
pools: [{name: a, demo: {}, buffer_requests: true}]
routes:
  - {name: strip, match: {path: /a/*}, pool: a, raw_path: true, rewrite: {strip_prefix: /a}}
  - {name: prefix, match: {path: /b/*}, pool: a, raw_path: true, rewrite: {prefix: /a}}
  - {name: regex, match: {path: /c/*}, pool: a, raw_path: true, rewrite: {regex: c, to: d}}
  - {name: host, pool: a, raw_path: true, rewrite: {host: s3.internal}, buffer_requests: sometimes}
