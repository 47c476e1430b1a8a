listeners: [{name: web, address: ":8000"}]
jwt: {jwks_url: "login.example.com/keys", jwks_file: testdata/pki}
