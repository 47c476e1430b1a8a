package counts

import (
	"fmt"
	"slices"
	"strings"

	"weir/gateway/policy/quota"
)

// evidence is what a start knows about earlier counts.
type evidence struct {
	disk, peer bool // The disk or a peer has supplied the counts.
	backup     foundBackup
	empty      bool // The gateway has no counts.
	ranBefore  bool // The fleet has had a quota.
	knownDisk  bool // An earlier run has listed its policies there.
	stranger   bool // Some gateway answers, but has another cluster key or name.
}

func isOwnQuota(o quota.Outline) bool { return o.Algorithm == "quota" && o.Scope != "strict" }

// verdict says which counts of the active policies are lost, or returns "".
func (e evidence) verdict(active []quota.Outline) string {
	if e.disk || e.peer {
		return ""
	}
	if loss := e.lostQuotas(); loss != "" && slices.ContainsFunc(active, isOwnQuota) {
		return loss
	}
	return e.refilledBuckets(active)
}

// isRestored reports whether the backup had counts. In a first start, another gateway may have just written an empty one.
func (e evidence) isRestored() bool { return !e.backup.savedAt.IsZero() && !e.empty }

func (e evidence) lostQuotas() string {
	switch {
	case e.backup.stopped, e.backup.unread:
		return ""
	case e.isRestored():
		return fmt.Sprintf("the usage counters were restored from PostgreSQL as of %s, and later usage is missing; run weir usage to see how much is missing",
			e.backup.savedAt.UTC().Format("2006-01-02 15:04:05 MST"))
	case !e.empty, !e.backup.savedAt.IsZero():
		return ""
	case e.backup.otherNode != "":
		return fmt.Sprintf("quotas start from zero because PostgreSQL has no usage counters for this gateway's name. "+
			"This is expected for a new gateway; if this gateway replaces %s, restart it with node.name set to %[1]s", e.backup.otherNode)
	case e.stranger:
		return "quotas start from zero because the other gateways have a different cluster.key or cluster.name; " +
			"to keep their usage counters, restore those settings, and add a new key to cluster.keys before you remove the old one"
	case e.ranBefore:
		return "the usage counters were lost, so quotas start from zero: no copy was found in quota.db, on another gateway or in PostgreSQL; " +
			"to recover the counters, restart with a backup of node.data_dir"
	}
	return ""
}

// refilledBuckets names the slow buckets among the policies if a disk should have carried them over, or returns "".
func (e evidence) refilledBuckets(active []quota.Outline) string {
	hasPast := e.ranBefore || e.isRestored() || e.backup.stopped
	if e.knownDisk || !hasPast {
		return ""
	}
	var names []string
	for _, o := range active {
		if o.Scope != "" && o.Scope != "strict" { // Only a bucket has such a scope in its outline.
			names = append(names, o.Name)
		}
	}
	if names == nil {
		return ""
	}
	return "the buckets of " + strings.Join(names, ", ") + " were refilled because their state was not found on disk or on another " +
		"gateway; to persist a limit in PostgreSQL, set the policy's `algorithm` to `quota`"
}
