listeners: [{name: web, address: ":${PORT}"}]
node: {name: "${HOST_NAME}-${SET}"}
admin:
  address: "${port}"
  tokens: [{name: ops, token: "${OPS_TOKEN}"}]
