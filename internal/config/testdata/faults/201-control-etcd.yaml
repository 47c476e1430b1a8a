listeners: [{name: web, address: ":8000"}]
control:
  members: [a, b]
  etcd: ["etcd-1:2379", "https://weir:hunter2@etcd-2:2379", "http://etcd-3:2379"]
  username: weir
  cert: client.pem
