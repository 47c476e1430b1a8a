package reloader

import (
	"fmt"
	"slices"
	"strings"

	"weir/control"
	"weir/internal/api"
	"weir/internal/customer/stored"
	"weir/internal/match/blocklist"
)

// warnOfReach tells the author of a change that other gateways of the cluster don't get it.
// commit is nil for a dry run, and for a change that this gateway had already.
func (r *Reloader) warnOfReach(w *api.Write, values map[string]string, commit *control.Commit) {
	const advice = "repeat the change on each gateway, and give all gateways the same control section"
	conf := r.Conf()
	switch {
	case !conf.Cluster.Enabled || len(values) == 0:
	case conf.Control.Backend() == "file":
		w.Warn(fmt.Sprintf("the change applies only to %s, which does not share a control store with the other gateways in the cluster: %s",
			conf.Node.Name, advice))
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
