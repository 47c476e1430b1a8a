listeners:
  - name: web
    address: ":8000"
    limits: {header_bytes: 16KB, body: 10M, body_min_rate: -1}
  - name: other
    address: ":8001"
    limits: {header_bytes: 16 KiB, body: 99999999TiB, body_min_rate: 1.5MiB}
