tls: {certificates: [{cert: testdata/pki/a.pem, key: testdata/pki/a.key}]}
listeners:
  - {name: plain, address: ":8000", client_auth: {mode: unverified}}
  - {name: empty, address: ":8001", tls: true, client_auth: }
  - {name: no-mode, address: ":8002", tls: true, client_auth: {ca: testdata/pki/a.pem}}
  - {name: no-ca, address: ":8003", tls: true, client_auth: {mode: require}}
  - {name: braces, address: ":8004", tls: true, client_auth: {}}
