listeners:
  - {name: plain, address: ":8000", virtual_hosts: [{host: a.test, certificates: [&a {cert: testdata/pki/a.pem, key: testdata/pki/a.key}]}]}
  - {name: empty, address: ":8001", tls: true, virtual_hosts: []}
  - name: secure
    address: ":8002"
    tls: true
    virtual_hosts:
      - {host: a.test, certificates: [*a]}
      - {host: A.test, certificates: [*a]}
      - {host: "a*.test", certificates: [*a]}
      - {host: 10.0.0.1, certificates: [*a]}
      - {host: b.test, certificates: []}
      - {certificates: [*a]}
      - {host: c.test, certificates: [{cert: missing.pem, key: testdata/pki/a.key}]}
      - {host: d.test, certificates: [{cert: missing.pem, key: testdata/pki/a.key}]}
      - {host: e.test}
