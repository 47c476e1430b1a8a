package counts

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"weir/internal/app/component"
	"weir/internal/config"
	"weir/internal/files/store"
	"weir/internal/usage/report"
)

// diskTimeout bounds a small read or write in node.data_dir.
const diskTimeout = 5 * time.Second

// Identity is what node.data_dir remembers about its gateway.
type Identity struct {
	Secret     [16]byte // keys the gateway's hashes
	hadCounts  bool     // the directory had a quota.db at the start
	formerName string   // of the gateway that used the directory last, if known
	wasUsed    bool     // whether the directory had any file at the start
	secretLost bool     // the directory has a quota.db and no secret
}

// ReadIdentity reads the node's secret from its directory, or makes a new one. Without quotas it writes nothing and
// tolerates a bad directory.
func ReadIdentity(conf *config.Config, log *slog.Logger) (Identity, error) {
	var fresh Identity
	_, _ = rand.Read(fresh.Secret[:]) // it never fails
	dir := conf.Node.DataDir
	if dir == "" {
		return fresh, nil
	}
	required := HasQuota(conf)
	var kept Identity
	var readErr error
	read := func() {
		files, _ := os.ReadDir(dir) // A missing directory has none.
		kept, readErr = readIdentity(dir, fresh, required)
		kept.wasUsed = len(files) > 0
	}
	err := fmt.Errorf("reading the gateway's secret: %s is not responding", dir)
	if component.Within(diskTimeout, read) {
		err = readErr
	}
	switch {
	case err == nil:
		if kept.secretLost {
			log.Warn("the gateway's secret is missing, so billing account hashes will change "+
				"unless usage.hash_key is set", "file", filepath.Join(dir, "secret"))
		}
		return kept, nil
	case required:
		return fresh, err
	}
	return fresh, nil
}

// readIdentity returns fresh if dir has no secret. If save is set, it writes that secret there.
func readIdentity(dir string, fresh Identity, save bool) (Identity, error) {
	_, err := os.Stat(filepath.Join(dir, "secret"))
	missing := errors.Is(err, fs.ErrNotExist)
	_, noQuotas := os.Stat(filepath.Join(dir, quotaFile))
	fresh.hadCounts = noQuotas == nil
	if missing && fresh.hadCounts {
		fresh.secretLost = true
		fresh.formerName = report.LastName(dir)
		return fresh, nil // a new secret is saved once the quotas have proved not to need the old one
	}
	if missing && !save {
		return fresh, nil
	}
	if err != nil && !save {
		return fresh, err
	}
	secret, err := store.Secret(dir, fresh.Secret)
	return Identity{Secret: secret, hadCounts: fresh.hadCounts, formerName: report.LastName(dir)}, err
}
