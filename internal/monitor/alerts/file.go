package alerts

import (
	"bytes"
	"time"

	"weir/internal/files/statefile"
)

const diskPatience = time.Second

// onDisk runs one job at a time, and stops waiting for it if the disk hangs.
func (n *Notifier) onDisk(job func()) {
	if n.options.Path == "" || !n.disk.TryLock() {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer n.disk.Unlock()
		job()
	}()
	select {
	case <-done:
	case <-time.After(diskPatience):
	}
}

func (n *Notifier) load() {
	path := n.options.Path
	err := statefile.Load(path, func(text []byte) error {
		n.mu.Lock()
		err := n.ledger.merge(text)
		n.mu.Unlock()
		if err != nil {
			return statefile.SetAside(path, ".unreadable", err)
		}
		return nil
	})
	if err != nil {
		n.options.Log.Warn("cannot read saved alerts, so notifications may be sent again", "file", path, "error", err)
	}
}

func (n *Notifier) save() {
	n.mu.Lock()
	text := n.ledger.encode()
	n.mu.Unlock()
	if bytes.Equal(text, n.saved) {
		return
	}
	err := statefile.Replace(n.options.Path, text)
	if err == nil {
		n.saved = text
	} else if !n.unsaved {
		n.options.Log.Warn("cannot save alerts, so notifications may be sent again after a restart", "error", err)
	}
	n.unsaved = err != nil
}
