listeners:
  - name: web
    address: ":8000"
   tls: false
