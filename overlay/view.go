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

	"weir/config"
	"weir/control"
)

// Resource is a policy, a switch or the backpressure section as the API shows it.
type Resource struct {
	Name    string
	View    any // a JSON object: the effective keys, or the stored ones if no version is in force
	FromAPI bool
	Misfit  *Misfit

	stored   string
	inherits bool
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

func policyNamed(conf *config.Config, name string) *config.Policy {
	for i := range conf.Policies {
		if conf.Policies[i].Name == name {
			return &conf.Policies[i]
		}
	}
	return nil
}

// List returns the policies or the switches: those in force, then the misfits that have no version in force.
func (l *Layer) List(kind Kind) []Resource { return l.list(kind, func(string) bool { return true }) }

func (l *Layer) list(kind Kind, wanted func(name string) bool) (all []Resource) {
	listed := map[string]bool{}
	add := func(name string, view any, fromAPI, inherits bool) {
		key := kind.key(name)
		all, listed[name] = append(all, Resource{name, view, fromAPI, l.misfit(key), l.stored(key).Value, inherits}), true
	}
	for i := range l.Conf.Policies {
		if p := &l.Conf.Policies[i]; kind == Policy && wanted(p.Name) {
			add(p.Name, p.View(), p.FromAPI(), p.Parent != "")
		}
	}
	for _, s := range l.Conf.Switches {
		if kind == Switch && wanted(s.Name) {
			add(s.Name, s.View(), s.FromAPI(), false)
		}
	}
	for _, m := range l.Misfits() {
		if k, name := split(m.Key); k == kind && wanted(name) && !listed[name] {
			add(name, l.written(m.Key), true, false)
		}
	}
	return all
}

// written returns the stored keys of a policy or a switch. It has only the name if the value cannot be read.
func (l *Layer) written(key string) map[string]any {
	keys, ok := l.decode(key, l.stored(key).Value).(map[string]any)
	if !ok {
		keys = map[string]any{}
	}
	_, keys["name"] = split(key)
	return keys
}

// Get returns a policy, a switch or, whatever the name, the backpressure section.
func (l *Layer) Get(kind Kind, name string) (Resource, error) {
	if kind == Backpressure {
		r := Resource{View: struct{}{}, stored: "keys"}
		if b := l.Conf.Backpressure; b != nil {
			r.View = b.View()
		}
		for _, name := range l.Names(kind) {
			if r.stored += " " + name + "=" + l.stored(kind.key(name)).Value; r.Misfit == nil {
				r.Misfit = l.misfit(kind.key(name))
			}
		}
		return r, nil
	}
	if found := l.list(kind, func(s string) bool { return s == name }); found != nil {
		return found[0], nil
	}
	return Resource{}, fmt.Errorf("%w: there is no %s %q; GET /api/v1/%s lists them", ErrNotFound, kind, name, sections[kind])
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
		return k == kind && (n == name || kind == Backpressure)
	})
	return stale
}

// RequireRevision checks an If-Match against the revision of the whole store.
func (d *Draft) RequireRevision(ifMatch string) error {
	now := strconv.FormatUint(d.l.State.Revision, 10)
	if ifMatch == "" || ifMatch == "*" || ifMatch == now {
		return nil
	}
	return &StaleError{ETag: now, Change: d.l.lastChange(known), problem: "the store is at revision " + now}
}

func (l *Layer) lastChange(of func(key string) bool) *Change {
	for _, c := range slices.Backward(l.State.History()) {
		if slices.ContainsFunc(c.Changes, func(ch control.Change) bool { return of(ch.Key) }) {
			return new(l.describe(c))
		}
	}
	return nil
}
