auth:
  issuers:
    - {name: a, issuer: "https://login.example.com/{tenantid}/v2.0"}
    - {name: b, issuer: "https://login.example.com/common/v2.0", tenants: [aaaabbbb-0000-cccc-1111-dddd2222eeee]}
    - {name: c, issuer: "https://login.example.com/{tenantid}/v2.0", tenants: [example.com]}
    - {name: d, issuer: "https://login.example.com", token_file: /missing/token}
    - {name: e, issuer: "https://login.example.com", token_file: token, headers: [{name: authorization, value: other}]}
jwt: {token_file: token}
