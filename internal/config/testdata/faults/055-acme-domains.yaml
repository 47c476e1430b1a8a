listeners: [{name: web, address: ":8443", tls: true}]
tls: {acme: {enabled: true}}
