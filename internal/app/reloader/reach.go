package reloader

import (
	"fmt"
	"slices"
	"strings"

	"weir/gateway/request/blocklist"
	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/control/stored"
)

// CheckReach refuses a change to stored state that would miss the cluster's other gateways, or reach them against its author's wish.
// It also refuses a write that changes nothing here, because the other gateways may still lack that change.
func (r *Reloader) CheckReach(w *api.Write) error {
	conf := r.Conf()
	isShared := conf.Control.Backend() != "file"
	switch {
	case isShared && w.Local:
		return api.WrongReach("nothing was changed: this gateway uses a shared control store, so a change cannot apply to it alone. " +
			"To change all gateways, omit `--local` (in the API, `local=true`)")
	case isShared, w.Local, !r.options.Fleet.ExpectsPeers(conf.Cluster.Join):
		return nil
	}
	return api.WrongReach(fmt.Sprintf("nothing was changed: the cluster has no shared control store, so the change would reach only %s. "+
		"Make the change in the gateways' configuration files, or share a store: give all gateways the same "+
		"`control` section (`members`, `etcd` or `postgres`), restart them, and run weir control restore --force if they have stored changes. "+
		"In an emergency, repeat the command on each gateway with `--local` (in the API, `?local=true`)", conf.Node.Name))
}

// warnOfReach tells the author of a change to a shared store which gateways of the cluster don't get it.
// commit is nil for a dry run, and for a change that this gateway had already.
func (r *Reloader) warnOfReach(w *api.Write, values map[string]string, commit *control.Commit) {
	const advice = "repeat the change on each gateway, and give all gateways the same control section"
	conf := r.Conf()
	switch {
	case !conf.Cluster.Enabled || conf.Control.Backend() == "file":
	case !concernsCallers(values):
	case commit != nil && (r.ShutOut(commit) != "" || editsCustomer(commit)): // a plain sign-up does not wait for the other gateways
		names, silent := r.options.Separate(w.Context)
		if len(names) > 0 {
			w.Warn(fmt.Sprintf("the change does not apply to gateways that use a different control store (%s): %s",
				strings.Join(names, ", "), advice))
		}
		if len(silent) > 0 {
			w.Warn(fmt.Sprintf("gateways that did not answer (%s) may not have the change: "+
				"if they are still running, remove them from your load balancer", strings.Join(silent, ", ")))
		}
	}
}

// editsCustomer reports whether a commit changes an existing customer or top-up, which may take rights away.
func editsCustomer(commit *control.Commit) bool {
	return slices.ContainsFunc(commit.Changes, func(ch control.Change) bool {
		return ch.Old != "" && (strings.HasPrefix(ch.Key, stored.CustomerPrefix) || stored.IsTopUp(ch.Key))
	})
}

func concernsCallers(values map[string]string) bool {
	for key := range values {
		if stored.Holds(key) || blocklist.Holds(key) {
			return true
		}
	}
	return false
}
