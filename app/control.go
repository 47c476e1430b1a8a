package app

import (
	"path/filepath"

	"weir/config"
	"weir/control"
)

// openStore reads control.db.
func (a *app) openStore(conf *config.Config) {
	o := control.Options{Log: a.log}
	if dir := conf.Node.DataDir; dir != "" {
		o.Path = filepath.Join(dir, "control.db")
	}
	a.store = control.Open(o)
	a.store.Start()
}
