package proof

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"weir/usage/report"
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

const importBackup = "run weir usage import DATA_DIR with a copy of its data directory that has this usage"

// remedies say what to do before a gap is accepted, by kind.
var remedies = map[string]string{
	kindUnreached:   "start a gateway on its data directory, or run weir usage import DATA_DIR",
	kindUndelivered: "see weir status at that gateway, and ask again",
	kindDropped:     "restore a later backup of the usage store, or " + importBackup,
	kindLost:        "put its usage store back, or " + importBackup,
	kindKilled:      "look in its log for the cause",
	kindRestored:    "if a gateway ran in that time, " + importBackup,
	kindUnproven:    "check that usage.db was not restored or replaced",
	kindCopied:      "stop the gateway that has the copy, and move its usage.db away",
	kindUnjoined:    "correct its cluster.key, cluster.name or node.name; if it is gone, run weir usage import DATA_DIR",
	kindOverflow:    "raise usage.payers, or bill by a dimension that clients can't make up",
	kindOff:         "set usage.enabled to true",
	kindPayers:      "put the earlier usage.by, hash and hash_key back, or look for payers with two invoices",
	kindSettings:    "give all gateways the same usage: settings",
}

// gap is a report.Gap in the making.
type gap struct {
	report.Gap
	source    string // with Kind, it makes the ID; empty if the gap can't be accepted
	extent    int64  // an acceptance holds while this doesn't grow
	cause     string // begins Detail; empty if Detail is complete
	uncounted bool   // more than Requests may be missing
}

// finish fills in ID, Detail, Fix and Accepted.
func (g *gap) finish(known entries) {
	if g.cause != "" {
		g.Detail = g.cause + ": " + g.amount()
	}
	if g.Fix == "" {
		g.Fix = remedies[g.Kind]
	}
	if g.source == "" {
		return
	}
	sum := sha256.Sum256([]byte(g.Kind + " " + g.source))
	g.ID = hex.EncodeToString(sum[:5])
	g.Fix += "; to bill without it, run weir usage accept " + g.ID + " --note TEXT"
	if a := known[acceptedPrefix+g.ID].Accepted; a != nil && g.extent <= a.Extent {
		g.Accepted = a.Accepted
		g.Fix = ""
	}
}

// amount says how much usage the gap has, and when.
func (g *gap) amount() string {
	when := "from " + g.From.Format(time.RFC3339) + " to " + g.To.Format(time.RFC3339)
	if g.From.IsZero() {
		when = "before " + g.To.Format(time.RFC3339)
	}
	requests := fmt.Sprintf("%d requests %s are", g.Requests, when)
	if g.Requests == 1 {
		requests = "1 request " + when + " is"
	}
	switch {
	case g.Kind == kindCopied:
		return "usage " + when + " may be too high"
	case g.Kind == kindPayers || g.Kind == kindOverflow:
		return requests + " not under the right payer"
	case g.Requests == 0:
		return "usage " + when + " may be missing"
	case g.uncounted:
		return "at least " + requests + " missing"
	}
	return requests + " missing"
}
