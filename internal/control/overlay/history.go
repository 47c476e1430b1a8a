package overlay

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/control"
	"weir/internal/control/seal"
	"weir/internal/control/stored"
)

// Change is a commit, or an event at this gateway, as the API shows it.
type Change struct {
	ID     uint64       `json:"id,omitempty" doc:"The change's revision. Omitted for local events, such as reloads."`
	Time   time.Time    `json:"time" doc:"When the change was made."`
	Who    string       `json:"who" doc:"Who made the change, usually the name of an admin token."`
	From   string       `json:"from" doc:"The network address that the change came from."`
	Node   string       `json:"node" doc:"The gateway that made the change."`
	Action string       `json:"action" doc:"The type of change, such as apply."`
	Result string       `json:"result" doc:"The outcome: done or failed."`
	Detail string       `json:"detail,omitempty" doc:"A short description of what changed or why it failed."`
	Note   string       `json:"note,omitempty" doc:"The reason given for the change."`
	Config string       `json:"config,omitempty" doc:"The hash of the configuration after a reload."`
	Diff   []Difference `json:"diff,omitempty" doc:"The values that changed, with secrets redacted."`

	after uint64 // the revision that an event followed
}

func (l *Layer) describe(c *control.Commit) Change {
	out := Change{ID: c.Revision, Time: c.Time, Who: c.Author, From: c.From, Node: c.Node, Action: c.Action, Result: "done", Detail: c.Detail, Note: c.Note}
	out.Diff = l.diffOfCommit(c)
	out.Diff = append(out.Diff, l.customersDiff(c.Changes)...)
	l.describeBlocks(&out, c.Changes)
	if n := len(c.Changes); out.Detail == "" && n > 0 {
		out.Detail = label(c.Changes[0].Key)
		if kind, name := split(c.Changes[0].Key); strings.HasSuffix(c.Action, " "+string(kind)) { // The action names the kind.
			out.Detail = name
		}
		if n > 1 {
			out.Detail += fmt.Sprintf(" and %d more", n-1)
		}
	}
	return out
}

// Diff returns what a commit of these values would change. They must be no part of the configuration, whose diff [Layer.Plan] has.
// Unlike the history, it also shows annotations.
func (l *Layer) Diff(values map[string]string) []Difference {
	changes := l.changesTo(values)
	return append(l.describe(&control.Commit{Changes: changes}).Diff, l.annotationsDiff(changes)...)
}

// changesTo returns the values that differ from the stored ones, sorted by key.
func (l *Layer) changesTo(values map[string]string) (changes []control.Change) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if old := l.State.Get(key).Value; old != values[key] {
			changes = append(changes, control.Change{Key: key, Old: old, New: values[key]})
		}
	}
	return changes
}

func (l *Layer) commit(id uint64) (*control.Commit, error) {
	if rest := after(l.State, id-1); len(rest) > 0 && rest[0].Revision == id {
		return rest[0], nil
	}
	return nil, fmt.Errorf("%w: the history has no change %d; see GET /api/v1/changes", ErrNotFound, id)
}

// Change returns the commit with that revision.
func (l *Layer) Change(id uint64) (Change, error) {
	c, err := l.commit(id)
	if err != nil {
		return Change{}, err
	}
	return l.describe(c), nil
}

const maxEvents = 100

// Journal keeps a gateway's latest events, such as reloads, in memory. It is safe for concurrent use.
type Journal struct {
	mu     sync.Mutex
	events []Change
}

// Add records an event that happened while l was in force.
func (j *Journal) Add(l *Layer, event Change) {
	event.Node, event.after = l.Base.Node.Name, l.State.Revision
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events[max(0, len(j.events)+1-maxEvents):], event)
}

// Changes returns up to limit commits and events, newest first. If before is not 0, they precede the commit with that revision.
func (j *Journal) Changes(l *Layer, limit int, before uint64) []Change {
	return j.changes(l, l.State.History(), limit, before)
}

// ChangesOf is Changes for only the commits of customers and keys, or for all but those.
func (j *Journal) ChangesOf(l *Layer, customers bool, limit int, before uint64) []Change {
	commits := slices.DeleteFunc(slices.Clone(l.State.History()), func(c *control.Commit) bool { return stored.Only(c) != customers })
	if customers {
		return new(Journal).changes(l, commits, limit, before)
	}
	return j.changes(l, commits, limit, before)
}

func (j *Journal) changes(l *Layer, commits []*control.Commit, limit int, before uint64) []Change {
	j.mu.Lock()
	events := slices.DeleteFunc(slices.Clone(j.events), func(e Change) bool { return before > 0 && e.after >= before })
	j.mu.Unlock()
	commits = slices.DeleteFunc(slices.Clone(commits), func(c *control.Commit) bool {
		return c.Action == stored.SendAction || c.Action == stored.CheckpointAction
	})
	all := []Change{}
	c, e := len(commits)-1, len(events)-1
	for before > 0 && c >= 0 && commits[c].Revision >= before {
		c--
	}
	for len(all) < limit && max(c, e) >= 0 {
		if c < 0 || e >= 0 && events[e].after >= commits[c].Revision {
			all, e = append(all, events[e]), e-1
		} else {
			all, c = append(all, l.describe(commits[c])), c-1
		}
	}
	return all
}

// Restore returns every entry to what it was right after change id. 0 is the empty store. [UndoOptions] says when that includes
// customers and keys.
func (d *Draft) Restore(id uint64) error {
	if err := d.restoreConfiguration(id); err != nil {
		return err
	}
	if err := d.restoreCustomers(id); err != nil {
		return err
	}
	d.restoreBlocks(id)
	return nil
}

func (d *Draft) restoreConfiguration(id uint64) error {
	if id == 0 {
		for _, spec := range kinds {
			if spec.prefix.configures() {
				d.Prune(spec.prefix)
			}
		}
		return nil
	}
	if _, err := d.l.commit(id); err != nil {
		return err
	}
	return d.undo(after(d.l.State, id)...)
}

// Revert undoes only change id. It fails if one of that change's entries has changed again.
func (d *Draft) Revert(id uint64) error {
	c, err := d.l.commit(id)
	if err != nil {
		return err
	}
	for _, ch := range c.Changes {
		if now := d.l.stored(ch.Key).Value; d.l.keys.same(ch.Key, ch.New, now) || sameCustomer(ch.Key, ch.New, now) {
			continue
		}
		for _, later := range slices.Backward(after(d.l.State, id)) {
			if later.Action != ResealAction && slices.ContainsFunc(later.Changes, func(x control.Change) bool { return x.Key == ch.Key }) {
				return fmt.Errorf("%w: %s changed the %s again in change %d: revert that change first, or restore an earlier state",
					ErrConflict, later.Author, label(ch.Key), later.Revision)
			}
		}
	}
	if err := d.undo(c); err != nil {
		return err
	}
	d.undoBlocks(c)
	if d.undoing.Annotations {
		d.undoAnnotations(c)
	}
	revive := stored.Revive{Keys: d.undoing.ReviveKeys, Rotations: true, Customers: true, TopUps: c.Action != control.KeepAction}
	return d.undoCustomers(revive, c)
}

// undo drafts the values from before the commits.
func (d *Draft) undo(commits ...*control.Commit) (err error) {
	seen := map[string]bool{}
	for _, c := range commits {
		for _, ch := range c.Changes {
			if seen[ch.Key] || !known(ch.Key) || c.Action == ResealAction {
				continue
			}
			if seen[ch.Key] = true; d.l.keys.same(ch.Key, ch.Old, d.l.stored(ch.Key).Value) {
				continue
			}
			if d.texts[ch.Key], err = d.l.keys.open(ch.Key, ch.Old); err != nil {
				return fault(ch.Key, err.Error())
			}
			d.secret[ch.Key] = seal.Sealed(ch.Old)
		}
	}
	return nil
}

// ResealAction is the action of a commit that [Layer.Reseal] made. Such a commit changes no text, so there is nothing to undo.
const ResealAction = "reseal"
