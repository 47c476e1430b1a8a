listeners:
  - name: web
    address: host: 8000
