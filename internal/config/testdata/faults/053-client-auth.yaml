listeners: [{name: web, address: ":8000"}]
tls: {client_auth: {mode: request, ca: testdata/pki/token.txt}}
dimensions: [{name: who, from: "cert:ou"}]
