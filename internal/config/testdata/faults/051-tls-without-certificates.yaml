listeners:
  - name: web
    address: ":8443"
    tls: true
    redirect_https: true
