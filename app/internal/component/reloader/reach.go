package reloader

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"weir/control"
	"weir/internal/api"
	"weir/internal/blocklist"
	"weir/internal/customer/stored"
)

// warnOfReach tells the author of a change of customers, keys or blocks that other gateways of the cluster don't get it.
// commit is nil for a dry run, and for a change that this gateway had already.
func (r *Reloader) warnOfReach(w *api.Write, values map[string]string, commit *control.Commit) {
	const advice = "repeat the change on each gateway, and give all gateways the same control section"
	conf := r.Conf()
	switch {
	case !conf.Cluster.Enabled || !concernsCallers(values):
	case conf.Control.Backend() == "file":
		w.Warn(fmt.Sprintf("the change applies only to %s, which does not share a control store with the other gateways in the cluster: %s",
			conf.Node.Name, advice))
	case commit != nil && (r.ShutOut(commit) != "" || editsCustomer(commit) || olderShortfall(commit) != ""): // a plain sign-up does not wait for the other gateways
		names, older, silent := r.options.Separate(w.Context)
		if shortfall := olderShortfall(commit); len(older) > 0 && shortfall != "" {
			w.Warn(fmt.Sprintf("gateways running an older version (%s) %s", strings.Join(older, ", "), shortfall))
		}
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

// olderShortfall says how the gateways of release 1fe6e86 fall short of a commit, or returns "".
func olderShortfall(commit *control.Commit) string {
	for _, ch := range commit.Changes {
		if blocklist.Holds(ch.Key) && blocksByPattern(ch.New) {
			return "do not support wildcards in a blocked path or host: upgrade them"
		}
		switch c, _ := stored.DecodeCustomer(ch.New); { // other entries give the zero customer
		case c.Deleted:
			return "still accept a deleted customer's JWT, password or certificate: upgrade them, or block the customer with weir block"
		case c.Next != nil || len(c.Details) > 0:
			return "drop a customer's details and scheduled plan when they update the customer: " +
				"do not make changes through those gateways until they are upgraded"
		}
	}
	return ""
}

// blocksByPattern reports whether an entry's value is the block of a path or a host.
func blocksByPattern(value string) bool {
	var b blocklist.Block
	return json.Unmarshal([]byte(value), &b) == nil && (b.Dimension == "host" || strings.IndexAny(b.Value, "/*") == 0)
}

func concernsCallers(values map[string]string) bool {
	for key := range values {
		if stored.Holds(key) || blocklist.Holds(key) {
			return true
		}
	}
	return false
}
