package counts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"weir/gateway/policy/quota"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/files/store"
)

const (
	quotaFile = "quota.db"
	// emptiedFile stands beside a quota.db that was found empty, until another gateway has supplied the counts.
	emptiedFile = "quota.db.emptied"

	howToReset = "to reset all quota usage to zero, remove the file and restart the gateway"
)

// intactMethod asks a gateway whether it has its counts.
var intactMethod = rpc.Method[rpc.None, bool]{Topic: "quotas.intact", Request: rpc.Empty(), Response: rpc.JSON[bool]()}

// lostError marks counts that were saved and cannot be read any more.
type lostError struct{ error }

func isLoss(err error) bool {
	return errors.As(err, new(lostError)) || errors.Is(err, store.ErrDamaged)
}

// Failure returns how the quotas' file had lost its counts at the start, until it has been opened.
func (d *Dir) Failure() error {
	if err := d.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Unready says why the gateway lacks its counts, or returns "".
func (d *Dir) Unready() string {
	dir := d.awaited.Load()
	if dir == nil {
		return ""
	}
	return fmt.Sprintf("%s was emptied, and no other gateway has supplied the usage counters yet: start a gateway that has the counters; or, %s",
		filepath.Join(*dir, quotaFile), howToReset)
}

// openStore opens the store in dir, unless it has lost counts that conf needs.
func (d *Dir) openStore(dir string, conf *config.Config) (quota.Store, error) {
	if err := d.checkNotEmptied(dir, conf); err != nil {
		return nil, err
	}
	s, err := store.Open(dir)
	if err != nil {
		return nil, err // and not s, which would be an interface that is not nil
	}
	if err := d.keepSecret(dir, s); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// checkNotEmptied refuses an emptied file, unless other gateways have all its quotas. Then the gateway waits for one of them.
func (d *Dir) checkNotEmptied(dir string, conf *config.Config) error {
	path := filepath.Join(dir, quotaFile)
	marker := filepath.Join(dir, emptiedFile)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || !HasQuota(conf) {
		_ = os.Remove(marker) // a reset; there is seldom one to remove
		return nil
	}
	if _, err := os.Stat(marker); err != nil && store.CheckNotEmptied(path) == nil {
		return nil
	}
	hasOwn := slices.ContainsFunc(conf.Policies, func(p config.Policy) bool { return IsQuota(p) && p.Scope == "local" })
	if hasOwn || d.fleet == nil {
		return lostError{fmt.Errorf("%s has been emptied: restore it from a backup; or, %s", path, howToReset)}
	}
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		return err
	}
	d.awaited.Store(&dir)
	return nil
}

// keepSecret saves the node's secret. Counts don't depend on it, but the records of older versions do.
func (d *Dir) keepSecret(dir string, s *store.Store) error {
	if d.identity.secretLost {
		if has, err := s.HasRecords(); err != nil {
			return err
		} else if has {
			return lostError{fmt.Errorf("%s is missing, and the usage in %s cannot be used without it: restore the secret; or, "+
				"to reset all quota usage to zero, remove %[2]s and restart the gateway", filepath.Join(dir, "secret"), filepath.Join(dir, quotaFile))}
		}
	}
	kept, err := store.Secret(dir, d.identity.Secret)
	if err == nil && kept != d.identity.Secret {
		return errors.New("the usage counters were saved with a different secret than this gateway is using: restart the gateway")
	}
	return err
}

// findCounts reports whether the gateway has its counts, or is in touch with one that has. That one sends them by itself.
func (d *Dir) findCounts(ctx context.Context) bool {
	dir := d.awaited.Load()
	if dir == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, d.fleet, intactMethod, rpc.None{}) {
		if reply.Value {
			d.process.Log.Warn("quota.db was emptied: recovering the usage counters from the other gateways", "gateway", reply.Node)
			d.awaited.Store(nil)
			_ = os.Remove(filepath.Join(*dir, emptiedFile)) // if it stays, the next start asks again
			return true
		}
	}
	return false
}
