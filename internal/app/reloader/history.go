package reloader

import (
	"cmp"
	"strings"
	"time"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/control/stored"
)

// Record adds something that happened at this gateway, such as a reload, to the list of changes.
func (r *Reloader) Record(w *api.Write, event overlay.Change, err error) {
	event.Time = time.Now().UTC()
	event.Who = cmp.Or(w.Who, r.Conf().Node.Name)
	event.From = w.From
	event.Note = w.Note
	event.Result = "done"
	if err != nil {
		firstLine, _, _ := strings.Cut(err.Error(), "\n")
		event.Result = "failed"
		event.Detail = strings.Clone(firstLine)
	}
	if len(event.Diff) > 0 {
		r.report("file", "", event)
	}
	r.journal.Add(r.Active().Layer, event)
}

// Changes returns up to limit commits and recorded events, newest first. If before is not 0, they precede that revision.
func (r *Reloader) Changes(limit int, before uint64) []overlay.Change {
	return r.journal.Changes(r.Active().Layer, limit, before)
}

// ChangesOf is Changes for only the commits of customers and keys, or for all but those.
func (r *Reloader) ChangesOf(customers bool, limit int, before uint64) []overlay.Change {
	return r.journal.ChangesOf(r.Active().Layer, customers, limit, before)
}

// Readmitted lists the callers that the changes let in again, or returns "".
func (r *Reloader) Readmitted(changes []control.Change) string {
	return r.Active().Readmitted(changes, time.Now())
}

// ShutOut lists the callers that a commit shuts out, or returns "". They are those that undoing it would let in again.
func (r *Reloader) ShutOut(c *control.Commit) string {
	var undo []control.Change
	for _, ch := range c.Changes {
		undo = append(undo, control.Change{Key: ch.Key, Old: ch.New, New: ch.Old})
	}
	return r.Readmitted(undo)
}

// reportCommits reports the commits that this process wrote, so the fleet reports each once. It finds them in the history,
// because a write that times out may still be committed.
func (r *Reloader) reportCommits(was, now *overlay.Layer) {
	for _, commit := range now.State.History() {
		if commit.Revision > was.State.Revision && r.Wrote(commit) && !stored.Only(commit) { // those have events of their own
			change, _ := now.Change(commit.Revision)
			r.report("store", commit.ID, change)
		}
	}
}

// Wrote reports whether this process wrote a commit.
func (r *Reloader) Wrote(c *control.Commit) bool {
	return c.Node == r.Conf().Node.Name && c.Time.After(r.began)
}

func (r *Reloader) report(subject, id string, c overlay.Change) {
	for _, f := range r.onChange {
		f(subject, id, c)
	}
}
