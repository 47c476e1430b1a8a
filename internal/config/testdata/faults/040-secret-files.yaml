listeners: [{name: web, address: ":8000"}]
admin:
  tokens:
    - {name: a, token: file:/nonexistent/token}
    - {name: b, token: file:testdata}
    - {name: c, token: file:testdata/pki/empty.txt}
    - {name: d, token: short}
    - {name: e, token: file:testdata/pki/token.txt}
    - {name: f, token: file:testdata/pki/token.txt}
