listeners: [{name: web, address: ":8000", redirect_https: yes, proxy_protocol: "no"}]
headers: {legacy: on, reason: 1}
