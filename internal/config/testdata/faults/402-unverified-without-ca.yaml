tls: {certificates: [{cert: testdata/pki/a.pem, key: testdata/pki/a.key}], client_auth: {mode: unverified}}
listeners: [{name: web, address: ":8000", tls: true}]
dimensions: [{name: cn, from: "cert:cn"}]
routes: [{name: all, respond: {body: ok}, auth: {require: [mtls]}}]
