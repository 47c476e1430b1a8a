package config

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

func (k *checker) checkCluster() {
	c := &k.c.Cluster
	if len(c.Name) == 0 || len(c.Name) > 64 || !nameForm.MatchString(c.Name) {
		k.fault("cluster.name", "%s is not a valid name: use up to 64 letters, digits, underscores, dots or hyphens", quote(c.Name))
	}
	bind, err := netip.ParseAddrPort(strings.Replace(c.Bind, "localhost:", "127.0.0.1:", 1))
	if strings.HasPrefix(c.Bind, ":") {
		bind, err = netip.ParseAddrPort("0.0.0.0" + c.Bind)
	}
	switch {
	case err != nil:
		k.fault("cluster.bind", "%s is not a valid IP:port: use a value such as 10.0.0.5:7946", quote(c.Bind))
	case c.Enabled && !bind.Addr().IsLoopback() && c.Key == "" && len(c.Keys) == 0:
		k.fault("cluster.key", "%s is reachable from other machines, so anyone could join the cluster; generate a key with weir keygen and set `key: \"${WEIR_CLUSTER_KEY}\"`", c.Bind)
	}
	if c.Advertise != "" {
		if _, err := netip.ParseAddrPort(c.Advertise); err != nil {
			if _, err := netip.ParseAddr(c.Advertise); err != nil {
				k.fault("cluster.advertise", "%s is not a valid advertise address: use an IP address or IP:port that other gateways can reach", quote(c.Advertise))
			}
		}
	}
	for i, seed := range c.Join {
		if seed == "" || strings.ContainsAny(seed, " /") {
			k.fault(fmt.Sprintf("cluster.join[%d]", i), "%s is not a valid host:port", quote(seed))
		}
	}
	if c.Key != "" && len(c.Keys) > 0 {
		k.fault("cluster.keys", "`key` and `keys` are both set: remove one")
	}
	if c.Key != "" {
		k.checkClusterKey("cluster.key", c.Key)
	}
	for i, key := range c.Keys {
		k.checkClusterKey(fmt.Sprintf("cluster.keys[%d]", i), key)
	}
	r := &k.c.Redis
	for i, a := range r.Addresses {
		if _, problem := parseAddress(a, true); problem != "" {
			if isHost(a) && !strings.Contains(a, ":") {
				problem = fmt.Sprintf("%s has no port: use %q", quote(a), a+":6379")
			}
			k.fault(fmt.Sprintf("redis.addresses[%d]", i), "%s", problem)
		}
	}
	if r.TLS && len(r.Addresses) > 0 {
		k.checkRoots("redis.ca", r.CA)
	} else if r.CA != "" && !k.c.source.renewal {
		if _, problem := readBounded(r.CA, maxPEM); problem != "" {
			k.fault("redis.ca", "%s", problem)
		}
	}
	if !r.TLS && (r.Cert != "" || r.Key != "" || r.ServerName != "") {
		k.fault("redis.tls", "`cert`, `key` and `server_name` apply only to TLS; set `tls: true`")
	}
	k.checkPair("redis.cert", r.Cert, "redis.key", r.Key)
	k.checkServerName("redis.server_name", r.ServerName)
	if strings.ContainsFunc(r.Prefix, func(c rune) bool { return c <= ' ' || c == 0x7f || c == '{' || c == '}' }) || len(r.Prefix) > 64 {
		k.fault("redis.prefix", "%s is not a valid prefix: use up to 64 characters, with no spaces, control characters or braces", quote(r.Prefix))
	}
	k.known.clustered, k.known.stored = c.Enabled, len(r.Addresses) > 0
}

// checkClusterIsReachable refuses a gateway that the peers in its join list can't reach. With advertise, a proxy may forward to it.
func (k *checker) checkClusterIsReachable() {
	cluster := &k.c.Cluster
	isRemote := func(seed string) bool { return !isLoopbackAddress(seed) && !(address{host: seed}).isLoopback() }
	if cluster.Enabled && cluster.Advertise == "" && isLoopbackAddress(cluster.Bind) && slices.ContainsFunc(cluster.Join, isRemote) {
		port := cluster.Bind[strings.LastIndexByte(cluster.Bind, ':'):]
		k.fault("cluster.bind", "gateways on other machines cannot reach %s, so each would enforce its limits alone; set `bind: %q`, "+
			"which needs a `key` from weir keygen. If they reach it through a proxy, set `advertise` to that address", cluster.Bind, port)
	}
}

func (k *checker) checkClusterKey(path string, key Secret) {
	b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(key)))
	if err != nil || len(b) != 16 && len(b) != 24 && len(b) != 32 {
		k.fault(path, "the key must be 16, 24 or 32 bytes, encoded in base64: generate one with weir keygen")
	}
}

// ClusterKeys returns the keys, the one that encrypts first.
func (c *Cluster) ClusterKeys() [][]byte {
	if c.Key != "" {
		return decodeKeys([]Secret{c.Key})
	}
	return decodeKeys(c.Keys)
}

func decodeKeys(list []Secret) (keys [][]byte) {
	for _, k := range list {
		if b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(k))); err == nil {
			keys = append(keys, b)
		}
	}
	return keys
}
