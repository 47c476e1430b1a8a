package overlay

import (
	"time"

	"weir/gateway/request/blocklist"
	"weir/internal/base/printable"
	"weir/internal/control"
	"weir/internal/control/stored"
)

// maxNamed bounds the callers that one warning names.
const maxNamed = 50

// Readmitted lists the customers, API keys and blocked callers that the changes let in again. It returns "" if there are none.
func (l *Layer) Readmitted(changes []control.Change, now time.Time) string {
	names := stored.Readmitted(changes, now)
	for _, ch := range changes {
		if !blocklist.Holds(ch.Key) {
			continue
		}
		was, err := blocklist.Decode(ch.Old)
		if err != nil || was.Ended(now) {
			continue
		}
		next, err := blocklist.Decode(ch.New)
		switch {
		case err != nil || next.Ended(now):
			names = append(names, l.blockLabel(was))
		case !next.Until.IsZero() && !was.Ended(next.Until):
			names = append(names, l.blockLabel(was)+" from "+next.Until.Format(time.RFC3339))
		}
	}
	return printable.List(names, maxNamed)
}

// warnOfReadmitted names those whom an undo lets in again.
func (d *Draft) warnOfReadmitted() {
	changes := append(d.l.changesTo(d.customers), d.l.changesTo(d.blocks)...)
	if names := d.l.Readmitted(changes, time.Now()); names != "" {
		d.warn("this restores access for: " + names)
	}
}
