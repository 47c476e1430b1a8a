listeners: [{name: web, address: ":8000"}]
pools:
  - {name: a, discovery: {}}
  - {name: b, discovery: {srv: {name: b.example}}, endpoints: [{address: "10.0.0.1:80"}]}
  - {name: c, discovery: {srv: {name: c.example}, kubernetes: {service: c}}}
  - {name: d, discovery: {kubernetes: {service: d.shop, namespace: Shop, port: 70000}}}
  - {name: e, discovery: {kubernetes: {port: 8080, token_file: no-such-token}}}
  - {name: f, discovery: {kubernetes: {service: f, api_server: "https://admin:secret@10.0.0.1"}}}
  - {name: g, discovery: {kubernetes: {service: g, api_server: "http://10.0.0.1", token_file: no-such-token}}}
  - {name: h, discovery: {srv: {name: "h.example:80", nameserver: consul}}}
routes: [{name: all, pool: a}]
