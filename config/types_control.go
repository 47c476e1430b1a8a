package config

// Control says where the changes made through the API are kept.
type Control struct {
	Members  []string `yaml:"members" doc:"node.name of three or five gateways that agree by Raft; the others follow them. Needs cluster.enabled"`
	Etcd     []string `yaml:"etcd" doc:"client URLs of one etcd cluster, such as https://etcd-1:2379. Needs a restart"`
	Postgres Secret   `yaml:"postgres" doc:"connection string, such as postgres://weir@db-1,db-2/weir: ${VAR} or file:/path. Another host, database or user needs a restart"`
	Name     string   `yaml:"name" default:"weir" doc:"separates fleets that use the same etcd or database. Needs a restart"`
	Username string   `yaml:"username" doc:"etcd user; default: none"`
	Password Secret   `yaml:"password" doc:"the etcd user's password: ${VAR} or file:/path"`
	CA       string   `yaml:"ca" doc:"PEM file to verify etcd's certificates with; default: those of the system"`
	Cert     string   `yaml:"cert" doc:"PEM file; with key: the client certificate for etcd"`
	Key      string   `yaml:"key" doc:"PEM file"`
	SealKeys []Secret `yaml:"seal_keys" doc:"keys from weir keygen that encrypt secrets in the store: the first encrypts, all decrypt"`
	History  int      `yaml:"history" default:"10000" min:"10" max:"1000000" doc:"changes to keep; more reach further back, but take memory on every gateway. Needs a restart"`

	ServerName string `yaml:"server_name" sparse:"hash" doc:"name to verify in etcd's certificates; default: each URL's host"`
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
