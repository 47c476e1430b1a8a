package cluster

import (
	"fmt"
	"time"

	"weir/internal/base/mono"
)

// JoinProblem says why this node reaches none of the others in Config.Join, and for how long it has been alone. It returns "" if the
// node knows a peer, if its last peer has left gracefully, or if the list names only the node itself.
func (c *Cluster) JoinProblem() (problem string, aloneFor time.Duration) {
	aloneFor, isAlone := c.aloneFor()
	if !isAlone {
		return "", 0
	}
	strangers := c.Strangers()
	switch failure := c.joinFailure.Load(); {
	case len(strangers) > 0 && strangers[0].Twin != "":
		problem = fmt.Sprintf("%s is also named %s; give each gateway a unique node.name", strangers[0].Address, strangers[0].Twin)
	case len(strangers) > 0:
		problem = fmt.Sprintf("%s rejects this gateway; give all gateways the same cluster.key and cluster.name", strangers[0].Address)
	case failure != nil:
		problem = *failure
	}
	return problem, aloneFor
}

// aloneFor reports whether the node has never had a peer, or has lost the last one so long ago that it is no longer listed.
func (c *Cluster) aloneFor() (time.Duration, bool) {
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	return mono.Now().Sub(max(c.started, t.lastGone)), len(t.byName) == 0 && !t.lastLeft
}

// isStranded reports whether this node has been alone for longer than the others may take to start.
func (c *Cluster) isStranded() bool {
	d, isAlone := c.aloneFor()
	return isAlone && d > strandedAfter
}
