listeners: [{name: web, address: ":8000"}]
routes:
  - {name: a, respond: {body: x, file: testdata/pki/page.html}}
  - {name: b, respond: {file: testdata/none.html}}
  - {name: c, respond: {status: 204, body: x}}
  - {name: d, respond: {status: 100}}
  - {name: e, respond: {headers: [{name: x, value: "${tenant}"}, {name: Transfer-Encoding, value: chunked}]}}
