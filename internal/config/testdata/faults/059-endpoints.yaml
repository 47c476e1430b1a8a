listeners: [{name: web, address: ":8000"}]
pools:
  - name: a
    endpoints:
      - {address: "https://api.example.com"}
      - {address: "http://api.example.com:8080/v1"}
      - {address: api.example.com}
      - {address: ":9000"}
      - {address: "10.0.0.1:0"}
      - {address: "localhost:9001"}
      - {address: "127.0.0.1:9001"}
      - {address: "a_b!:80"}
