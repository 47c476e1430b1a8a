listeners: [{name: web, address: ":8443", tls: true}]
tls:
  certificates:
    - {cert: testdata/pki/a.pem, key: testdata/pki/b.key}
    - {cert: testdata/pki/none.pem, key: testdata/pki/none.key}
    - {cert: testdata/pki/a.pem}
    - {cert: testdata/pki/token.txt, key: testdata/pki/a.key}
    - {cert: testdata/pki/nosan.pem, key: testdata/pki/nosan.key}
  client_auth: {mode: require}
admin: {cert: testdata/pki/a.pem}
