package config

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"weir/internal/remote/postgres"
)

func (k *checker) checkControl() {
	c := &k.c.Control
	if len(c.Members) > 0 && len(c.Etcd) > 0 {
		k.fault("control.etcd", "a fleet can have only one control store: set only one of `members`, `etcd` and `postgres`")
	}
	if c.Postgres != "" && c.Backend() != "postgres" {
		k.fault("control.postgres", "a fleet can have only one control store: set only one of `members`, `etcd` and `postgres`")
	}
	if len(c.Name) > 64 || !nameForm.MatchString(c.Name) {
		k.fault("control.name", "%s is not a valid name: use up to 64 letters, digits, underscores, dots or hyphens", quote(c.Name))
	}
	for i, key := range c.SealKeys {
		k.checkClusterKey(fmt.Sprintf("control.seal_keys[%d]", i), key)
	}
	if c.Postgres != "" {
		if _, err := postgres.Open(string(c.Postgres)); err != nil {
			k.fault("control.postgres", "%v", err)
		}
	}
	k.checkMembers(c.Members)
	k.checkEtcd(c)
}

func (k *checker) checkMembers(members []string) {
	for i, name := range members {
		switch path := fmt.Sprintf("control.members[%d]", i); {
		case name == "":
			k.fault(path, "is empty: use a gateway's node.name")
		case slices.Contains(members[:i], name):
			k.fault(path, "%s is listed twice: give each gateway its own node.name", quote(name))
		}
	}
	switch n := len(members); {
	case n == 0:
	case n%2 == 0:
		k.fault("control.members", "%d Raft members tolerate no more failures than %d would: list an odd number, usually three or five", n, n-1)
	case !k.c.Cluster.Enabled:
		k.fault("control.members", "Raft members need clustering to communicate with each other; set `cluster: {enabled: true}` and add a `join` list")
	}
}

func (k *checker) checkEtcd(c *Control) {
	if len(c.Etcd) == 0 {
		for key, value := range map[string]string{"username": c.Username, "password": string(c.Password), "ca": c.CA, "cert": c.Cert, "key": c.Key, "server_name": c.ServerName} {
			if value != "" {
				k.fault("control."+key, "applies only to control.etcd: remove it (for PostgreSQL, use the connection string)")
			}
		}
		return
	}
	for i, endpoint := range c.Etcd {
		// No message quotes the URL, which may hold a password.
		path := fmt.Sprintf("control.etcd[%d]", i)
		switch u, err := url.Parse(endpoint); {
		case strings.Contains(endpoint, "@"):
			k.fault(path, "the URL contains credentials: move them to control.username and control.password")
		case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", strings.ContainsAny(endpoint, "?#,"):
			k.fault(path, `is not a valid etcd client URL: use a list such as ["https://etcd-1:2379", "https://etcd-2:2379"]`)
		case u.Scheme == "http" && (c.CA != "" || c.Cert != "" || c.ServerName != ""):
			k.fault(path, "an http:// URL does not use control.ca or control.cert: use https://")
		}
	}
	switch {
	case c.Username == "" && c.Password != "":
		k.fault("control.username", "is missing: a password requires a username")
	case c.Username != "" && c.Password == "":
		k.fault("control.password", `is missing: set it to a value such as "${ETCD_PASSWORD}"`)
	}
	k.checkRoots("control.ca", c.CA)
	k.checkPair("control.cert", c.Cert, "control.key", c.Key)
	k.checkServerName("control.server_name", c.ServerName)
}
