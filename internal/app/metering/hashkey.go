package metering

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/app/component"
	"weir/internal/config"
	"weir/internal/files/statefile"
	"weir/internal/files/store"
	"weir/internal/usage/filebooks"
)

const (
	// digestFile holds a digest of the secret under which payers are hashed, so that a start notices another one.
	digestFile    = "usage-key.sha256"
	digestTimeout = 5 * time.Second // to read it at the start
)

// hashKey looks after the node's secret while that stands in for usage.hash_key.
type hashKey struct {
	log    *slog.Logger
	dir    string
	secret [16]byte

	inUse atomic.Bool
	lost  atomic.Bool // the usage store has payers that were hashed under another secret
	disk  sync.Mutex
}

func hashesWithSecret(conf *config.Config) bool {
	return conf.Usage.Enabled && conf.Usage.HashKey == "" && len(conf.HashedPayers()) > 0
}

// newHashKey compares secret with the one that the usage store's payers were hashed under.
func newHashKey(p component.Process, secret [16]byte) *hashKey {
	k := &hashKey{log: p.Log, dir: p.Conf.Node.DataDir, secret: secret}
	if k.dir == "" || !hashesWithSecret(p.Conf) {
		return k
	}
	k.inUse.Store(true)
	component.Within(digestTimeout, func() {
		kept, err := os.ReadFile(filepath.Join(k.dir, digestFile))
		k.lost.Store(err == nil && !bytes.Equal(kept, k.digest()) && k.hasUsage())
	})
	if why := k.unready(); why != "" {
		k.log.Error("this gateway is not ready", "why", why)
	}
	return k
}

func (k *hashKey) digest() []byte { return fmt.Appendf(nil, "%x\n", sha256.Sum256(k.secret[:])) }

// hasUsage reports whether the directory has a usage store, or records that wait for one.
func (k *hashKey) hasUsage() bool {
	waiting, _ := os.ReadDir(filepath.Join(k.dir, journalDir)) // there may be no journal
	return filebooks.Exist(k.dir) || len(waiting) > 0
}

func (k *hashKey) unready() string {
	if !k.inUse.Load() || !k.lost.Load() {
		return ""
	}
	return fmt.Sprintf("%s was lost or replaced, so each hashed billing account in the usage store would get a different hash: "+
		"restore the file and restart the gateway, or set usage.hash_key to continue with new hashes", filepath.Join(k.dir, "secret"))
}

func (k *hashKey) warnings() []string {
	if why := k.unready(); why != "" {
		return []string{why}
	}
	return nil
}

// follow saves the secret and its digest if conf needs them. It does not wait for the disk.
func (k *hashKey) follow(conf *config.Config) {
	k.inUse.Store(hashesWithSecret(conf))
	if k.dir != "" {
		go k.save() // abandoned if the disk hangs
	}
}

func (k *hashKey) save() {
	k.disk.Lock()
	defer k.disk.Unlock()
	path := filepath.Join(k.dir, digestFile)
	if !k.inUse.Load() {
		k.lost.Store(false)
		_ = os.Remove(path) // there is seldom one
		return
	}
	if k.lost.Load() {
		return
	}
	kept, err := store.Secret(k.dir, k.secret)
	if err == nil && kept != k.secret {
		err = fmt.Errorf("%s contains another gateway's secret", k.dir)
	}
	if err != nil {
		k.log.Error("billing account hashes will change after a restart: set usage.hash_key", "error", err)
		return
	}
	if saved, err := os.ReadFile(path); err == nil && bytes.Equal(saved, k.digest()) {
		return
	}
	if err := statefile.Replace(path, k.digest()); err != nil {
		k.log.Warn("the gateway will not be able to detect at startup whether the secret for hashing billing accounts was lost", "error", err)
	}
}

// Unready says why payers would not get the names that they have in the usage store, or returns "".
func (m *Metering) Unready() string { return m.hashKey.unready() }
