listeners: [{name: web, address: ":8000"}]
pools:
  - {name: plain, endpoints: &e [{address: "127.0.0.1:1"}], tls: {subject_alt_names: [a.test]}}
  - {name: empty, endpoints: *e, tls: {enabled: true, subject_alt_names: []}}
  - {name: insecure, endpoints: *e, tls: {enabled: true, insecure_skip_verify: true, subject_alt_names: [a.test]}}
  - {name: names, endpoints: *e, tls: {enabled: true, subject_alt_names: ["*.a.test", "spiffe://a/b", "urn:a:b", "a.test:443", "a b", ""]}}
