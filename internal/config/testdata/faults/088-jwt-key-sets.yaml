listeners: [{name: web, address: ":8000"}]
jwt:
  jwks_file: testdata/pki/a.pem
  jwks_url: "https://user:secret@login.example.com/keys"
  refresh: 25h
