node: {name: "${POD_NAME}"}
listeners: [{name: web, address: ":${PORT}", tls: true}]
tls: {certificates: [{cert: /etc/weir/new.crt, key: certs/tls.key}]}
admin:
  tokens:
    - {name: ops, token: "${NEW_TOKEN}", role: admin}
    - {name: literal, token: hunter2-hunter2-hunter2-b}
    - {name: default, token: "${TOKEN:-hunter2-hunter2-hunter2-b}"}
cluster: {enabled: true, bind: ":7946", advertise: "${POD_IP}", key: "file:/run/secrets/cluster2"}
redis: {addresses: ["${REDIS}"], password: "${REDIS_PASSWORD}", tls: true, ca: /etc/weir/ca.pem}
usage: {postgres: "postgres://weir:hunter2b@${DB_HOST}/weir", hash_key: "${HASH_KEY}"}
control: {postgres: "${OTHER_DSN}"}
jwt: {jwks_file: /etc/weir/keys.json, audience: api}
alerts: {receivers: [{name: chat, type: slack, url: "${SLACK_URL}"}, {name: page, type: command, command: [/opt/page]}]}
pools: [{name: app, endpoints: [{address: "${APP}"}]}]
routes:
  - name: admin
    match: {path: "${PREFIX}/admin/*", hosts: ["${DOMAIN}"]}
    pool: app
    deny: ["file:/var/lib/feeds/bad.txt"]
    auth: {require: [basic], basic: {file: users.htpasswd}}
    request: {set: [{name: Authorization, value: "Bearer hunter2b"}]}
  - {name: rest, pool: app}
policies:
  - {name: shared, dimensions: [ip], limit: "${HOURLY}", window: 1h, algorithm: fixed_window, scope: strict}
  - {name: local, dimensions: [ip], limit: "${B:-5}", window: 1m}
