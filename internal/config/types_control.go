package config

// Control says where the changes made through the API are kept.
type Control struct {
	Members  []string `yaml:"members" doc:"node.name of the three or five gateways that act as Raft members; other gateways follow them. Requires cluster.enabled"`
	Etcd     []string `yaml:"etcd" doc:"client URLs of one etcd cluster, such as https://etcd-1:2379. Changing this setting requires a restart"`
	Postgres Secret   `yaml:"postgres" doc:"connection string (such as postgres://weir@db-1,db-2/weir), supplied as ${VAR} or file:/path. Changing the host, database or user requires a restart"`
	Name     string   `yaml:"name" default:"weir" doc:"name that keeps this fleet's data separate from other fleets in the same etcd cluster or database. Changing this setting requires a restart"`
	Username string   `yaml:"username" doc:"etcd user; default: none"`
	Password Secret   `yaml:"password" doc:"the etcd user's password: ${VAR} or file:/path"`
	CA       string   `yaml:"ca" doc:"CA certificates (PEM file) used to verify etcd's certificates; default: the system roots"`
	Cert     string   `yaml:"cert" doc:"client certificate for etcd (PEM file); requires the 'key' setting"`
	Key      string   `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`
	SealKeys []Secret `yaml:"seal_keys" doc:"keys from weir keygen that encrypt secrets in the store. The first key encrypts, and any key can decrypt"`
	History  int      `yaml:"history" default:"10000" min:"10" max:"1000000" doc:"number of changes to keep; a longer history uses more memory on every gateway. Changing this setting requires a restart"`

	ServerName string `yaml:"server_name" sparse:"hash" doc:"server name to verify in etcd's certificates; default: each URL's host"`
}

// Backend returns file, raft, etcd or postgres.
func (c *Control) Backend() string {
	switch {
	case len(c.Members) > 0:
		return "raft"
	case len(c.Etcd) > 0:
		return "etcd"
	case c.Postgres != "":
		return "postgres"
	}
	return "file"
}

// Keys returns the decoded SealKeys, the one that encrypts first.
func (c *Control) Keys() [][]byte { return decodeKeys(c.SealKeys) }
