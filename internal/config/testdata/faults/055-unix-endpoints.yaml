listeners: [{name: web, address: ":8000"}]
pools:
  - name: app
    endpoints:
      - address: unix:80
      - address: unix:/run/app.sock
      - address: unix:///run/app.sock
      - address: unix:app.sock
      - address: /run/app.sock
      - address: unix:/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
