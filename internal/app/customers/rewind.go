package customers

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/app/component"
	"weir/internal/control"
	"weir/internal/files/statefile"
)

const positionFile = "control-position"

// rewindGuard notices that a gateway's own control.db was replaced by an older copy, which revives revoked keys and loses
// customers. It keeps the store's last position in another file. A shared store notices that by itself.
type rewindGuard struct {
	process component.Process
	store   *control.Store
	applies func() bool // It reports whether requests depend on a store that only this gateway has.
	warning atomic.Pointer[string]

	mu     sync.Mutex
	loaded bool
	saved  control.Position
}

// follow saves the store's position. The first call compares it with the saved one.
func (g *rewindGuard) follow() {
	dir := g.process.Conf.Node.DataDir
	if dir == "" || !g.applies() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.store.State().Position
	path := filepath.Join(dir, positionFile)
	if !g.loaded {
		g.loaded = true
		_ = statefile.Load(path, func(content []byte) error { return json.Unmarshal(content, &g.saved) }) // the next save mends it
		if now.Log == g.saved.Log && now.Revision < g.saved.Revision {
			g.warn(now.Revision)
		}
	}
	if now == g.saved || now.Revision == 0 {
		return
	}
	content, _ := json.Marshal(now)              // numbers and text can't fail
	if statefile.Replace(path, content) == nil { // control.db reports a disk that fails
		g.saved = now
	}
}

// close saves the last position, unless the disk hangs.
func (g *rewindGuard) close(d component.Deadline) error {
	component.Within(d.Left(component.DiskGrace, time.Second), g.follow)
	return nil
}

func (g *rewindGuard) warn(revision uint64) {
	text := fmt.Sprintf("control.db is out of date: it ends at change %d, but this gateway previously reached change %d. "+
		"Keys revoked since then work again, and newer customers are not billed: restore the newer file or repeat those changes, then restart",
		revision, g.saved.Revision)
	g.warning.Store(&text)
	g.process.Log.Error(text)
}

// problem returns the warning, or "".
func (g *rewindGuard) problem() string {
	if text := g.warning.Load(); text != nil {
		return *text
	}
	return ""
}
