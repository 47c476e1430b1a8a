listeners: [{name: web, address: ":8000"}]
shutdown_timeout: ${NUMBER}
node:
  name: ${Host-Name}
  zone: ${OPEN
  data_dir: ${NUMBER:-/data}/x
headers: {legacy: "${SET}"}
