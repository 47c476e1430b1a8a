package customers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/cluster/rpc"
	"weir/internal/customer"
	"weir/internal/files/statefile"
	"weir/internal/fleet"
)

const (
	usesFile   = "key-uses"
	usesHeader = "weir key uses 1\n" // followed by customer.Uses

	shareEvery   = 30 * time.Second
	shareTimeout = 2 * time.Second
	askTimeout   = time.Second // for a call that an operator waits for
)

// usesMethod tells a gateway of some keys' last uses. It responds with those of which it knows a later one.
var usesMethod = rpc.BytesMethod("customers.uses")

// lastUses saves when keys were last used, and shares that with the other gateways. Each ends up knowing all, so a gateway
// can be replaced by one with an empty disk. The control store would be the wrong place: every request changes a last use.
type lastUses struct {
	process   component.Process
	directory *customer.Directory
	fleet     *fleet.Fleet

	mu     sync.Mutex // guards the file, and the rest
	loaded bool
	shared time.Time // uses before this have been sent
	saved  uint64    // the fingerprint of the file
}

func newLastUses(p component.Process, d *customer.Directory, f *fleet.Fleet) *lastUses {
	rpc.Serve(f, usesMethod, func(_ context.Context, uses []byte) ([]byte, error) { return d.MergeUses(uses), nil })
	return &lastUses{process: p, directory: d, fleet: f}
}

// exchange tells the other gateways of some uses and takes their later ones. It reports whether all of them responded.
func (u *lastUses) exchange(ctx context.Context, uses customer.Uses) (complete bool) {
	if len(uses) == 0 {
		return true
	}
	complete = true
	for _, reply := range rpc.CallAll(ctx, u.fleet, usesMethod, []byte(uses)) {
		u.directory.MergeUses(reply.Value)
		if reply.Err != nil && !errors.Is(reply.Err, rpc.ErrNoHandler) { // an older release accepts no keys
			complete = false
		}
	}
	return complete
}

// refresh asks the fleet about some keys. A gateway that doesn't respond has shared all but its last shareEvery of uses.
func (u *lastUses) refresh(ctx context.Context, ids []string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	u.exchange(ctx, u.directory.UsesOf(ids))
}

func (u *lastUses) run(ctx context.Context) {
	for !u.load() {
		if !backoff.Beat(ctx, watchEvery) {
			return
		}
	}
	for {
		round, cancel := context.WithTimeout(ctx, shareTimeout)
		u.sync(round)
		cancel()
		if !backoff.Sleep(ctx, shareEvery) {
			return
		}
	}
}

// path returns "" for a gateway that keeps nothing on disk.
func (u *lastUses) path() string {
	if dir := u.process.Conf.Node.DataDir; dir != "" {
		return filepath.Join(dir, usesFile)
	}
	return ""
}

// load reads the file once. It returns false while the directory lacks its keys, whose uses would be dropped.
func (u *lastUses) load() (done bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.loaded || u.directory.Incomplete() {
		return u.loaded
	}
	u.loaded = true
	if u.path() == "" {
		return true
	}
	err := statefile.Load(u.path(), func(content []byte) error {
		uses, ok := bytes.CutPrefix(content, []byte(usesHeader))
		if ok {
			u.directory.MergeUses(uses)
		}
		if !ok || len(uses)%customer.UseSize != 0 {
			return statefile.SetAside(u.path(), ".damaged", fmt.Errorf("%s is damaged", u.path()))
		}
		return nil
	})
	if err != nil {
		u.process.Log.Warn("cannot load the last-used times of API keys; only the times known to other gateways are available", "error", err)
	}
	return true
}

// sync sends the uses since the last call, and saves all. The first call sends all keys, and so learns of their uses elsewhere.
func (u *lastUses) sync(ctx context.Context) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.loaded {
		return
	}
	began := time.Now()
	if u.fleet != nil && u.exchange(ctx, u.directory.UsesSince(u.shared)) {
		u.shared = began
	}
	uses := u.directory.UsesSince(time.Unix(1, 0))
	if u.path() == "" || len(uses) == 0 || fingerprint(uses) == u.saved {
		return
	}
	if statefile.Replace(u.path(), slices.Concat([]byte(usesHeader), uses)) == nil { // control.db reports a disk that fails
		u.saved = fingerprint(uses)
	}
}

// fingerprint changes when a use does, and not when their order does.
func fingerprint(uses customer.Uses) (sum uint64) {
	for use := range slices.Chunk(uses, customer.UseSize) {
		sum += uint64(crc32.ChecksumIEEE(use))
	}
	return sum
}

// close is a step of the shutdown. It abandons a disk that hangs.
func (u *lastUses) close(d component.Deadline) error {
	ctx, cancel := d.Context(component.DiskGrace, shareTimeout)
	defer cancel()
	go func() {
		defer cancel()
		peers, stop := context.WithTimeout(ctx, component.FleetGrace/2)
		defer stop()
		u.sync(peers)
	}()
	<-ctx.Done()
	return nil
}
