listeners: [{name: web, address: ":8443", tls: true}]
node: {data_dir: ""}
tls:
  acme: {enabled: true, email: nobody, directory: "http://acme.example", ca_file: missing.pem, domains: ["*.example.com", "https://example.com"]}
