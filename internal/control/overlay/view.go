package overlay

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/control"
)

// Resource is an item, such as a policy, or a whole section as the API shows it.
type Resource struct {
	Name    string
	View    any // a JSON object: the effective keys, or the stored ones if no version is in force
	FromAPI bool
	Misfit  *Misfit

	stored     string
	inherits   bool
	omitsBurst bool
}

// ETag identifies a version. It hashes the stored value, so gateways agree on it whatever their files say. A resource that inherits
// adds a hash of its effective keys after a dash, which only If-None-Match compares.
func (r Resource) ETag() string {
	switch {
	case r.stored == "":
		return digest(r.View)
	case r.inherits:
		return digest(r.stored) + "-" + digest(r.View)
	}
	return digest(r.stored)
}

func digest(v any) string {
	text, _ := json.Marshal(v) // views always marshal
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:12])
}

// List returns the items of a kind: those in force, then the misfits that have no version in force.
func (l *Layer) List(kind Kind) []Resource { return l.list(kind, func(string) bool { return true }) }

func (l *Layer) list(kind Kind, wanted func(name string) bool) (all []Resource) {
	if list := kind.spec().list; list != nil {
		all = list(l.Conf, wanted)
	}
	listed := map[string]bool{}
	for _, r := range all {
		listed[r.Name] = true
	}
	for _, m := range l.Misfits() {
		if k, name := split(m.Key); k == kind && wanted(name) && !listed[name] {
			all = append(all, Resource{Name: name, View: l.written(m.Key), FromAPI: true})
		}
	}
	for i := range all {
		key := kind.key(all[i].Name)
		all[i].Misfit = l.misfit(key)
		all[i].stored = l.stored(key).Value
	}
	return all
}

// written returns the stored keys of an item. It has only the name if the value cannot be read.
func (l *Layer) written(key string) map[string]any {
	keys, ok := l.decode(key, l.stored(key).Value).(map[string]any)
	if !ok {
		keys = map[string]any{}
	}
	_, keys["name"] = split(key)
	return keys
}

// Get returns an item by name. For a kind that is one section, it returns that section whatever the name.
func (l *Layer) Get(kind Kind, name string) (Resource, error) {
	if kind.isSection() {
		r := Resource{View: kind.spec().sectionView(l.Conf), stored: "keys"}
		for _, name := range l.Names(kind) {
			r.stored += " " + name + "=" + l.stored(kind.key(name)).Value
			if r.Misfit == nil {
				r.Misfit = l.misfit(kind.key(name))
			}
		}
		return r, nil
	}
	if found := l.list(kind, func(s string) bool { return s == name }); found != nil {
		return found[0], nil
	}
	return Resource{}, fmt.Errorf("%w: there is no %s %q; use GET %s to list them", ErrNotFound, kind, name, kind.url())
}

// StaleError is a failed If-Match. It wraps ErrPrecondition.
type StaleError struct {
	ETag    string  // empty if the resource is absent
	Current any     // nil if it is absent
	Change  *Change // the last one; nil if the history has none
	problem string
}

func (e *StaleError) Error() string {
	text := ErrPrecondition.Error() + ": " + e.problem
	if c := e.Change; c != nil {
		text += fmt.Sprintf(" (change %d by %s at %s)", c.ID, c.Who, c.Time.Format(time.RFC3339))
	}
	return text
}

func (e *StaleError) Unwrap() error { return ErrPrecondition }

// Require checks an If-Match, which is empty, "*" or an ETag.
func (d *Draft) Require(kind Kind, name, ifMatch string) error {
	if ifMatch == "" {
		return nil
	}
	what := strings.TrimSpace(label(kind.key(name)))
	stale := &StaleError{problem: "there is no " + what}
	if r, err := d.l.Get(kind, name); err == nil {
		stale.ETag, stale.Current = r.ETag(), r.View
		if ifMatch == "*" || strings.Split(ifMatch, "-")[0] == strings.Split(stale.ETag, "-")[0] {
			return nil
		}
		stale.problem = fmt.Sprintf("the %s has changed: its etag is %q", what, stale.ETag)
	}
	stale.Change = d.l.lastChange(func(key string) bool {
		k, n := split(key)
		return k == kind && (n == name || kind.isSection())
	})
	return stale
}

// RequireRevision checks an If-Match against the revision of the whole store. Call it after the edits, because changes of
// customers and keys count only if the draft has some too.
func (d *Draft) RequireRevision(ifMatch string) error {
	now := strconv.FormatUint(d.l.State.Revision, 10)
	if ifMatch == "" || ifMatch == "*" || ifMatch == now || d.onlyCustomersSince(ifMatch) {
		return nil
	}
	return &StaleError{ETag: now, Change: d.l.lastChange(known), problem: "the store is at revision " + now}
}

// RequireUnchanged returns a [StaleError] if a commit after a revision has changed one of the keys of values.
func (l *Layer) RequireUnchanged(revision uint64, values map[string]string) error {
	written := func(key string) bool {
		_, ok := values[key]
		return ok
	}
	commits, whole := l.State.Since(control.Position{Log: l.State.Log, Revision: revision})
	switch {
	case changesAny(commits, written):
		return &StaleError{Change: l.lastChange(written), problem: fmt.Sprint("an affected entry was changed after revision ", revision)}
	case len(values) == 0 && len(commits) > 0:
		return &StaleError{problem: fmt.Sprint("the request no longer changes anything, and the store has changed since revision ", revision)}
	case !whole:
		return &StaleError{problem: fmt.Sprintf("the history does not cover all changes since revision %d: repeat the dry run", revision)}
	}
	return nil
}

func (l *Layer) lastChange(of func(key string) bool) *Change {
	for _, c := range slices.Backward(l.State.History()) {
		if slices.ContainsFunc(c.Changes, func(ch control.Change) bool { return of(ch.Key) }) {
			return new(l.describe(c))
		}
	}
	return nil
}
