package reloader

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/app/internal/component"
	"weir/internal/statefile"
)

const copyReadTimeout = 2 * time.Second

// copyFile stores versions of the configuration files in node.data_dir. If the disk hangs, save stops waiting for it.
type copyFile struct {
	path string // It is empty for a gateway without a disk.
	log  *slog.Logger

	pending atomic.Pointer[[]json.RawMessage] // The next write stores these versions.
	writing sync.Mutex
}

func newCopyFile(dataDir string, log *slog.Logger) *copyFile {
	if dataDir == "" {
		return &copyFile{}
	}
	return &copyFile{path: filepath.Join(dataDir, "included.json"), log: log}
}

// load returns the saved versions, or none if the file doesn't exist. Unless mustWait is set, it also returns none
// if the disk hangs.
func (c *copyFile) load(mustWait bool) ([]json.RawMessage, error) {
	if c.path == "" {
		return nil, nil
	}
	var versions []json.RawMessage
	var err error
	decode := func(data []byte) error { return json.Unmarshal(data, &versions) }
	read := sync.OnceFunc(func() { err = statefile.Load(c.path, decode) })
	if !component.Within(copyReadTimeout, read) {
		c.log.Warn("the disk is slow to read the copy of the configuration files", "copy", c.path, "waiting", mustWait)
		if !mustWait {
			return nil, nil
		}
		read() // This waits for the first call.
	}
	return versions, err
}

// save replaces the file, or removes it if there are no versions. A slow write continues in the background.
func (c *copyFile) save(versions []json.RawMessage) {
	if c.path == "" {
		return
	}
	isQueued := c.pending.Swap(&versions) != nil
	if !isQueued {
		component.Within(component.DiskGrace, c.flush)
	}
}

// flush waits for any write in progress, and then writes the pending versions.
func (c *copyFile) flush() {
	c.writing.Lock()
	defer c.writing.Unlock()
	versions := c.pending.Swap(nil)
	if versions == nil {
		return
	}
	if len(*versions) == 0 {
		if _, err := os.Lstat(c.path); err == nil { // On a frozen disk, even removing a missing file blocks.
			_ = os.Remove(c.path) // The next reload tries again.
		}
		return
	}
	data, _ := json.Marshal(*versions) // Each version is valid JSON, or nil.
	if err := statefile.Replace(c.path, data); err != nil {
		c.log.Warn("cannot save the list of included files, so a missing file won't be detected after a restart", "error", err)
	}
}
