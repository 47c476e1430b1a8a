package confdiff

import (
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/remote/postgres"
)

// restartKeys returns the changed keys that a reload refuses, or applies only at the next start. A key may appear twice.
func restartKeys(old, next *config.Config, changes []Change) (keys []string) {
	fixed := fixedKeys(old, next)
	for _, c := range changes {
		i := slices.IndexFunc(fixed, func(key string) bool {
			return c.Path == key || strings.HasPrefix(c.Path, key+".") || strings.HasPrefix(c.Path, key+"[")
		})
		if i >= 0 {
			keys = append(keys, fixed[i])
		}
	}
	return keys
}

// fixedKeys returns the keys that a running gateway can't change from old to next. The gateway's components check those
// without the tag restart, and TestDiffAgreesWithReload in tests/ compares this list with their behavior.
func fixedKeys(old, next *config.Config) []string {
	keys := append(config.RestartKeys(), "node.data_dir", "cluster.enabled", "control.name", "control.history",
		"control.etcd", "control.username", "control.ca", "control.cert", "control.key", "control.server_name")
	add := func(isFixed bool, more ...string) {
		if isFixed {
			keys = append(keys, more...)
		}
	}
	isClustered := old.Cluster.Enabled && next.Cluster.Enabled
	add(isClustered, "node.name", "cluster.name", "cluster.bind", "cluster.advertise", "cluster.interval")
	add(isClustered && isEncrypted(&old.Cluster) != isEncrypted(&next.Cluster), "cluster.key", "cluster.keys")
	add(old.Control.Backend() != next.Control.Backend(), "control.members")
	add(!isSameDatabase(old.Control.Postgres, next.Control.Postgres), "control.postgres")
	add(!isSameDatabase(old.Usage.Postgres, next.Usage.Postgres), "usage.postgres")
	add(old.Admin.Address == next.Admin.Address && (old.Admin.Cert == "") != (next.Admin.Cert == ""), "admin.cert")
	return keys
}

func isEncrypted(c *config.Cluster) bool { return c.Key != "" || len(c.Keys) > 0 }

func isSameDatabase(a, b config.Secret) bool {
	return postgres.Target(string(a)) == postgres.Target(string(b))
}
