package proof

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"weir/internal/base/printable"
	"weir/internal/usage/report"
)

// The kinds of gaps.
const (
	kindUnreached   = "unreached"
	kindUndelivered = "undelivered"
	kindDropped     = "dropped"
	kindLost        = "lost"
	kindKilled      = "killed"
	kindRestored    = "restored"
	kindUnproven    = "unproven"
	kindCopied      = "copied"
	kindUnjoined    = "unjoined"
	kindOverflow    = "overflow"
	kindOff         = "off"
	kindPayers      = "payers"
	kindSettings    = "settings"
)

const importBackup = "run weir usage import DATA_DIR with a copy of the gateway's data directory that contains this usage"

// remedies say what to do before a gap is accepted, by kind.
var remedies = map[string]string{
	kindUnreached:   "start a gateway with that data directory, or start the gateway that took its usage, or run weir usage import DATA_DIR",
	kindUndelivered: "check weir status on that gateway, and try again",
	kindDropped:     "restore a newer backup of the usage store, or " + importBackup,
	kindLost:        "restore the gateway's usage store, or start the gateway that took its usage, or " + importBackup,
	kindKilled:      "check the gateway's log for the cause, and see the usage.accept_crashes setting",
	kindRestored:    "if a gateway was running during that time, " + importBackup,
	kindUnproven:    "check that usage.db was not restored or replaced",
	kindCopied:      "stop the gateway that has the copy, and move its usage.db aside",
	kindUnjoined:    "fix the gateway's cluster.key, cluster.name or node.name; if it is gone, run weir usage import DATA_DIR",
	kindOverflow:    "raise usage.payers, or bill by a dimension that clients can't forge",
	kindOff:         "make sure that usage.enabled is true now",
	kindPayers:      "if the earlier setting was correct, restore it; otherwise, check for billing accounts with two invoices",
	kindSettings:    "give all gateways the same usage settings",
}

// gap is a report.Gap in the making.
type gap struct {
	report.Gap
	source    string // makes the ID, which is the same at each gateway; empty if the gap can't be accepted
	extent    int64  // an acceptance holds while this doesn't grow
	cause     string // begins Detail; empty if Detail is complete
	uncounted bool   // more than Requests may be missing
	silence   bool   // it begins when its run was last seen
	crash     crash
}

// finish fills in ID, Detail, Fix and Accepted. Of a gap whose cause went on after it was accepted, the later time is open.
func finish(gaps []gap, known entries) (finished []gap) {
	for _, g := range gaps {
		if g.source != "" {
			sum := sha256.Sum256([]byte(g.source))
			g.ID = hex.EncodeToString(sum[:5])
		}
		a := known[acceptedPrefix+g.ID].Accepted
		lasting := g.source != "" && g.Requests == 0 && (g.Kind == kindOff || g.Kind == kindUnjoined)
		switch {
		case a == nil:
		case g.silence && g.From.After(a.To): // the run came back, and fell silent again
		case lasting && g.To.After(a.To):
			finished = append(finished, gap{Gap: a.Gap})
			g.From = a.To
		case g.extent <= a.Extent:
			g.Accepted = a.Accepted
		}
		g.describe()
		finished = append(finished, g)
	}
	return finished
}

func (g *gap) describe() {
	if g.cause != "" {
		g.Detail = g.cause + ": " + g.amount()
	}
	g.Fix = cmp.Or(g.Fix, remedies[g.Kind])
	switch {
	case g.Accepted != nil:
		g.Fix = ""
	case g.ID != "":
		g.Fix += "; to bill without the missing usage, run weir usage accept " + g.ID + " --note TEXT"
	}
}

// amount says how much usage the gap has, and when.
func (g *gap) amount() string {
	when := "from " + g.From.Format(time.RFC3339) + " to " + g.To.Format(time.RFC3339)
	if g.From.IsZero() {
		when = "before " + g.To.Format(time.RFC3339)
	}
	requests := printable.Clause(g.Requests, "request "+when+" is", "requests "+when+" are")
	switch {
	case g.Kind == kindCopied:
		return "usage " + when + " may be too high"
	case g.Kind == kindPayers || g.Kind == kindOverflow:
		return requests + " not attributed to the correct billing account"
	case g.Requests == 0:
		return "usage " + when + " may be missing"
	case g.uncounted:
		return "at least " + requests + " missing"
	}
	return requests + " missing"
}
