package reloader

import (
	"fmt"
	"path/filepath"
	"slices"

	"weir/internal/control/overlay"
)

// Unready says which file of node.data_dir keeps stored limits out of force, or returns "".
func (r *Reloader) Unready() string {
	if err := r.options.Store.Lost(); err != nil {
		return err.Error()
	}
	active := r.Active()
	if active == nil {
		return ""
	}
	if r.beganLost && active.State.Revision == 0 && r.options.Store.State().Revision > 0 {
		return "the stored limits are being activated"
	}
	if err := r.options.Quotas.Failure(); err != nil && active.HasMisfits() {
		return "stored quotas are not active: " + err.Error()
	}
	if first := r.undecrypted.Load(); first != nil {
		if i := slices.IndexFunc(*first, active.StillUndecrypted); i >= 0 {
			return fmt.Sprintf("%s is not active because its encryption key is missing: restore %s and restart the gateway, "+
				"add the key to control.seal_keys, or overwrite or delete the entry", (*first)[i].Key, filepath.Join(active.Base.Node.DataDir, "secret"))
		}
	}
	return r.options.Quotas.Unready()
}

// noticeLostSecret remembers the entries of the first configuration that the node's secret should have decrypted. A shared
// store has keys of its own, and a gateway that lacks one may be in the middle of a rotation.
func (r *Reloader) noticeLostSecret(l *overlay.Layer) {
	if c := &l.Base.Control; c.Backend() != "file" || len(c.SealKeys) > 0 {
		return
	}
	if entries := l.Undecrypted(); len(entries) > 0 {
		r.undecrypted.Store(&entries)
		r.process.Log.Error("this gateway is not ready", "why", r.Unready())
	}
}
