package overlay

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
)

// Customers and API keys are too many to be a part of the configuration. Package stored says what their values hold.
// The history shows their diffs, and can undo them.
const (
	Customer Kind = "customer"
	APIKey   Kind = "api-key"
	TopUp    Kind = "top-up"
)

// maxCustomerDiffs bounds the customers and keys whose differences one commit shows. An import has thousands.
const maxCustomerDiffs = 20

// UndoOptions say how far Restore and Revert go beyond the configuration.
type UndoOptions struct {
	// Customers makes Restore undo their changes along with those of the configuration. Otherwise it does so only if the named
	// change and all later ones are theirs, so that taking back a policy doesn't delete everybody who has signed up since.
	Customers bool
	// ReviveKeys lets keys work again that were revoked, rotated out or removed.
	ReviveKeys bool
	// ReviveCustomers lets Restore end suspensions and bring deleted customers back. Revert always does, because it names the change.
	ReviveCustomers bool
	// Annotations makes Revert undo a change of silences, planned events or marks of false alarms.
	Annotations bool
}

// SetUndoOptions applies to the Restore or Revert that follows.
func (d *Draft) SetUndoOptions(o UndoOptions) { d.undoing = o }

// DiffersOnlyInCustomers reports whether only commits of customers and keys lead from was to l.
func (l *Layer) DiffersOnlyInCustomers(was *Layer) bool {
	commits, whole := l.State.Since(was.State.Position)
	return l.Conf == was.Conf && whole && len(commits) > 0 && !slices.ContainsFunc(commits, goesBeyondCustomers)
}

func goesBeyondCustomers(c *control.Commit) bool { return !stored.Only(c) }

// onlyCustomersSince reports whether nothing but customers and keys has changed since a revision. Sign-ups must not make every
// conditional change of the configuration fail. An undo may touch customers, so it gets no such leniency.
func (d *Draft) onlyCustomersSince(revision string) bool {
	n, err := strconv.ParseUint(revision, 10, 64)
	commits, whole := d.l.State.Since(control.Position{Log: d.l.State.Log, Revision: n})
	return err == nil && whole && len(d.customers) == 0 && !slices.ContainsFunc(commits, goesBeyondCustomers)
}

// sameCustomer reports whether two values of a customer or a key differ at most in the customer's past.
func sameCustomer(key, a, b string) bool {
	return stored.Holds(key) && stored.View(key, a) == stored.View(key, b)
}

func changesAny(commits []*control.Commit, of func(key string) bool) bool {
	return slices.ContainsFunc(commits, func(c *control.Commit) bool {
		return slices.ContainsFunc(c.Changes, func(ch control.Change) bool { return of(ch.Key) })
	})
}

func (d *Draft) restoreCustomers(id uint64) error {
	commits := after(d.l.State, id)
	if !d.undoing.Customers && (id == 0 || slices.ContainsFunc(after(d.l.State, id-1), goesBeyondCustomers)) {
		if changesAny(commits, stored.Holds) {
			d.warn("customers and API keys are left unchanged: pass --customers to also undo their changes and delete any created since then")
		}
		return nil
	}
	previous := id
	for _, c := range commits {
		isRestoreOfStore := len(c.Changes) == 0 // revisions skip there
		if c.Revision != previous+1 && !isRestoreOfStore {
			if !d.undoing.Customers {
				d.warn("customers and API keys are left unchanged: the history no longer has all the changes made to them since that revision")
				return nil
			}
			return fmt.Errorf("%w: the history no longer has changes to customers and keys before change %d: "+
				"omit --customers, or restore a backup", ErrConflict, c.Revision)
		}
		previous = c.Revision
	}
	revive := stored.Revive{Keys: d.undoing.ReviveKeys, Rotations: d.undoing.ReviveKeys, Customers: d.undoing.ReviveCustomers}
	return d.undoCustomers(revive, commits...)
}

func (d *Draft) undoCustomers(revive stored.Revive, commits ...*control.Commit) error {
	undone, err := stored.Undo(d.l.State, commits, revive, time.Now())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConflict, err)
	}
	d.customers = undone.Values
	if len(undone.Ended) > 0 {
		d.warn("revoked, rotated, expired or removed API keys remain inactive (" + printable.List(undone.Ended, 5) + "): pass --revive-keys to reactivate them")
	}
	if len(undone.TopUps) > 0 {
		d.warn("top-ups and their cancellations are left unchanged (" + printable.List(undone.TopUps, 5) + "): use weir customers cancel-top-up to cancel a top-up")
	}
	if len(undone.ShutOut) > 0 {
		d.warn("suspended or deleted customers remain inactive (" + printable.List(undone.ShutOut, 5) + "): pass --revive-customers to restore their access")
	}
	for _, key := range slices.Sorted(maps.Keys(d.customers)) {
		kind, name := split(key)
		if kind != Customer {
			continue
		}
		c, _ := stored.DecodeCustomer(d.customers[key]) // it was just encoded
		defined := slices.ContainsFunc(d.l.Conf.Plans, func(p config.Plan) bool { return p.Name == c.Plan() })
		if c.Plan() != "" && !defined && c.Plan() != stored.CustomerIn(d.l.State, name).Plan() {
			return fmt.Errorf("%w: the customer %q would get the plan %q, which is not in this gateway's configuration file: add the plan back first",
				ErrConflict, name, c.Plan())
		}
	}
	return nil
}

func (d *Draft) warn(message string) { d.warnings = append(d.warnings, config.Fault{Message: message}) }

// planCustomers adds the drafted customers and keys to p.
func (d *Draft) planCustomers(p *Plan) {
	var changes []control.Change
	for _, key := range slices.Sorted(maps.Keys(d.customers)) {
		ch := control.Change{Key: key, Old: d.l.State.Get(key).Value, New: d.customers[key]}
		kind, name := split(key)
		item := Item{Kind: kind, Name: name, Result: "changed"}
		switch {
		case stored.View(key, ch.Old) == "":
			item.Result = "created"
		case stored.View(key, ch.New) == "":
			item.Result = "deleted"
		}
		p.Items = append(p.Items, item)
		p.Values[key] = ch.New
		changes = append(changes, ch)
	}
	p.Diff = append(p.Diff, d.l.customersDiff(changes)...)
}

// customersDiff returns the differences of the customers and keys among changes. They show no hash.
func (l *Layer) customersDiff(changes []control.Change) (all []Difference) {
	values := func(key, value string) map[string]any {
		var v any
		decoder := json.NewDecoder(strings.NewReader(stored.View(key, value)))
		decoder.UseNumber()
		_ = decoder.Decode(&v) // an empty view has no values
		flat := map[string]any{}
		flatten(flat, pathOf(key), v)
		return flat
	}
	count := 0
	for _, ch := range changes {
		if !stored.Holds(ch.Key) {
			continue
		}
		count++
		if count <= maxCustomerDiffs {
			was, now := values(ch.Key, ch.Old), values(ch.Key, ch.New)
			if kind, _ := split(ch.Key); kind == Customer && len(was) > 0 && len(now) > 0 {
				l.addUsualLimits(was, now, pathOf(ch.Key))
				l.addUsualLimits(now, was, pathOf(ch.Key))
			}
			all = append(all, differences(was, now, false)...)
		}
	}
	if count > maxCustomerDiffs {
		all = append(all, Difference{Path: "…", New: fmt.Sprintf("%d more customers and keys", count-maxCustomerDiffs)})
	}
	return all
}

// addUsualLimits gives a customer's values the limit that applies without a custom one, wherever the other version has one.
func (l *Layer) addUsualLimits(values, other map[string]any, customer string) {
	plan, _ := values[customer+".plan"].(string)
	for path := range other {
		rest, isCustom := strings.CutPrefix(path, customer+".limits.")
		policy, isLimit := strings.CutSuffix(rest, ".limit")
		if !isCustom || !isLimit || values[path] != nil {
			continue
		}
		if limit, isKnown := usualLimit(l.Conf, plan, policy); isKnown {
			values[path] = json.Number(strconv.FormatInt(limit, 10))
		}
	}
}

// usualLimit returns a policy's limit under a plan, which may be "". It is not known if it depends on the request.
func usualLimit(conf *config.Config, plan, policy string) (limit int64, isKnown bool) {
	p := policyNamed(conf, policy)
	i := slices.IndexFunc(conf.Plans, func(known config.Plan) bool { return known.Name == plan })
	switch {
	case p == nil, i < 0 && len(conf.Plans) > 0: // A route may give it a default plan.
		return 0, false
	case i >= 0 && conf.Plans[i].Limits[policy].Limit != 0:
		limit = conf.Plans[i].Limits[policy].Limit
	case p.Relative(-1):
		return 0, false
	default:
		limit = p.Numbers(-1, config.Numbers{}).Limit
	}
	if limit == config.ZeroLimit {
		return 0, true
	}
	return limit, true
}
