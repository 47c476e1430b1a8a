package customers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/customers/keycsv"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

// This file compares a key table with what is stored, and applies the differences that the import's options ask for.

// maxDifferences bounds the list in a response. The warnings count them all.
const maxDifferences = 1000

// The options of an import that apply a difference.
const (
	needsUpdate        = "update"
	needsExtend        = "extend"
	needsRevokeMissing = "revoke_missing"
)

// differ records a difference, and reports whether to apply it.
func (im *keyImport) differ(o *importOutcome, d api.KeyTableDifference) (apply bool) {
	switch d.Needs {
	case needsUpdate:
		d.Applied = im.Update
	case needsExtend:
		d.Applied = im.Extend
	case needsRevokeMissing:
		d.Applied = im.RevokeMissing
	}
	o.Differing++
	if len(o.Differences) < maxDifferences {
		o.Differences = append(o.Differences, d)
	}
	if d.Applied {
		o.Applied++
	} else if d.Needs != "" {
		advice := pendingAdvice(d)
		o.pending[advice] = append(o.pending[advice], cmp.Or(d.KeyID, d.Customer))
	}
	return d.Applied
}

func pendingAdvice(d api.KeyTableDifference) string {
	switch {
	case d.Needs == needsRevokeMissing:
		return "previously imported keys are missing from this table but still work: %s; use --revoke-missing to revoke them permanently. " +
			"The flag affects keys from all earlier imports, so use it only if this table lists every imported key that should work"
	case d.Needs == needsExtend:
		return "these keys keep their current expiry, although the table extends or removes it: %s; use --extend to apply the change"
	case d.Field == "state":
		return "these keys are disabled in the table but still work: %s; use --update to revoke them"
	case d.Field == "expires":
		return "these keys keep their current expiry, although the table has an earlier one: %s; use --update to apply the earlier expiry"
	case d.Field == "plan":
		return "these existing customers keep their plans, although the table lists different ones: %s; use --update to change the plans"
	}
	return "these keys differ from the table in their " + d.Field + ": %s; use --update to apply the table's values"
}

func (o *importOutcome) pendingWarnings() (warnings []string) {
	for _, advice := range slices.Sorted(maps.Keys(o.pending)) {
		warnings = append(warnings, fmt.Sprintf(advice, some(o.pending[advice])))
	}
	return warnings
}

// compareKey compares a row with its stored key. Nothing takes back a revocation, or the end that a rotation has set.
func (im *keyImport) compareKey(o *importOutcome, state *control.State, row keycsv.Row, known stored.Key, now time.Time) {
	differ := func(field, is, wanted, needs string) bool {
		return im.differ(o, api.KeyTableDifference{
			Line: row.Line, KeyID: known.ID(), Customer: known.Customer, Field: field, Stored: is, Table: wanted, Needs: needs,
		})
	}
	end := stored.Unix(row.Expires)
	rowHasEnded := isDisabledOrExpired(row, now)
	if rowHasEnded && known.ReplacedBy != "" {
		if next, ok := stored.KeyIn(state, known.ReplacedBy); ok && (!next.EndedBy(now) || next.ReplacedBy != "") {
			o.successors = append(o.successors, known.ReplacedBy)
		}
	}
	k := known
	switch {
	case known.Revoked != 0:
		if !rowHasEnded {
			differ("state", api.KeyRevoked, api.KeyActive, "")
		}
	case row.Disabled:
		if differ("state", im.registry.keyView(known, now).State, api.KeyRevoked, needsUpdate) {
			k.Revoked = now.Unix()
		}
	case rowHasEnded && known.EndedBy(now):
	default:
		needs := im.neededForEnd(state, known, end)
		// A column such as revoked_at can end a key in the future too.
		hasOtherEnd := im.table.HasExpiry && end != known.Expires || endsBefore(end, known.Expires)
		if hasOtherEnd && differ("expires", im.endText(known.Expires), im.endText(end), needs) {
			k.Expires = end
		}
		if known.Origin == stored.FromFile {
			break
		}
		scopes := distinct(row.Scopes)
		is, wanted := strings.Join(distinct(known.Scopes), " "), strings.Join(scopes, " ")
		if im.table.HasScopes && is != wanted && differ("scopes", is, wanted, needsUpdate) {
			k.Scopes = scopes
		}
		if im.table.HasNames && row.Name != known.Name && differ("name", known.Name, row.Name, needsUpdate) {
			k.Name = row.Name
		}
	}
	if value := k.Encode(); value != known.Encode() {
		o.values[stored.KeyPrefix+k.ID()] = value
	}
	o.Known++
}

// isDisabledOrExpired reports whether the key of a row no longer works.
func isDisabledOrExpired(row keycsv.Row, now time.Time) bool {
	return row.Disabled || stored.Key{Expires: stored.Unix(row.Expires)}.EndedBy(now)
}

// nameTwin lists the stored key that is the row's key in its other form. No import revokes it, because clients may send that form.
func (im *keyImport) nameTwin(o *importOutcome, row keycsv.Row, twin stored.Key) {
	im.differ(o, api.KeyTableDifference{
		Line: row.Line, KeyID: twin.ID(), Customer: twin.Customer, Field: "state", Stored: api.KeyActive, Table: "same key as " + row.Hash.ID(),
	})
	o.twins = append(o.twins, twin.ID()+" = "+row.Hash.ID())
}

// endsBefore compares two expiries, of which 0 means never.
func endsBefore(a, b int64) bool { return a != 0 && (b == 0 || a < b) }

// neededForEnd returns the option that gives a key another end, or "" if none does.
func (im *keyImport) neededForEnd(state *control.State, k stored.Key, end int64) string {
	switch {
	case k.Origin == stored.FromFile:
		return ""
	case endsBefore(end, k.Expires):
		return needsUpdate
	case k.ReplacedBy != "" || im.registry.checkOwner(state, k.Customer) != nil:
		return ""
	}
	return needsExtend
}

func (im *keyImport) endText(end int64) string {
	if end == 0 {
		return "never"
	}
	return stored.Time(end).In(im.registry.zone).Format(time.RFC3339)
}

// disabledPlans returns the plans that the keys' rows name, for each customer whose rows are all disabled.
func disabledPlans(rows []keycsv.Row) map[string][]string {
	plans := map[string][]string{}
	for _, row := range rows {
		if row.Disabled && row.HasKey && row.Plan != "" {
			plans[row.Customer] = append(plans[row.Customer], row.Plan)
		}
	}
	for _, row := range rows {
		if !row.Disabled {
			delete(plans, row.Customer)
		}
	}
	return plans
}

// comparePlan compares the table's plan for a customer that exists with its current one.
func (im *keyImport) comparePlan(o *importOutcome, state *control.State, row keycsv.Row, now time.Time) {
	r := im.registry
	plan, named := im.plans[row.Customer]
	canApply := true
	if plans := distinct(im.disabledPlans[row.Customer]); len(plans) > 0 {
		plan = strings.Join(plans, ", ")
		named = true
		canApply = len(plans) == 1 && r.allowances.checkPlan(plan) == nil // a former plan must not stop the revocation of keys
	}
	current := r.directory.Customer(row.Customer)
	if !named || current == nil || current.Plan == plan {
		return
	}
	d := api.KeyTableDifference{Line: row.Line, Customer: row.Customer, Field: "plan", Stored: current.Plan, Table: plan, Needs: needsUpdate}
	if !canApply || r.directory.InFile(row.Customer) {
		d.Needs = ""
	}
	if !im.differ(o, d) {
		return
	}
	changed, err := r.allowances.changed(stored.CustomerIn(state, row.Customer), api.CustomerChange{Plan: &plan}, now)
	if err != nil {
		o.fault(row, "%v", err)
		return
	}
	o.values[stored.CustomerPrefix+row.Customer] = changed.Encode()
}

// compareMissing finds the working keys of earlier imports that the table lacks, and returns the ids of those to revoke.
func (im *keyImport) compareMissing(o *importOutcome, state *control.State, rows []keycsv.Row, now time.Time) (ids []string) {
	listed := make(map[customer.Hash]bool, len(rows))
	for _, row := range rows {
		listed[row.Hash] = true
		if row.Twin != nil {
			listed[*row.Twin] = true
		}
	}
	var missing []stored.Key
	for e := range state.Entries(stored.KeyPrefix) {
		k, ok := stored.KeyIn(state, strings.TrimPrefix(e.Key, stored.KeyPrefix))
		if ok && k.Origin == stored.Imported && !k.EndedBy(now) && !listed[customer.Hash(k.Hash)] {
			missing = append(missing, k)
		}
	}
	slices.SortFunc(missing, func(a, b stored.Key) int { return slices.Compare(a.Hash, b.Hash) })
	for _, k := range missing {
		d := api.KeyTableDifference{
			KeyID: k.ID(), Customer: k.Customer, Field: "state", Stored: api.KeyActive, Table: "missing", Needs: needsRevokeMissing,
		}
		if im.differ(o, d) {
			ids = append(ids, k.ID())
		}
	}
	return ids
}

// revoke commits the revocation of keys that the table lacks.
func (im *keyImport) revoke(c *api.Call, ids []string) error {
	done := 0
	for part := range slices.Chunk(ids, revokedAtOnce) {
		err := im.registry.Commit(c, importAction, "keys that the table lacks", func(state *control.State, now time.Time) (values, error) {
			changed := values{}
			for _, id := range part {
				if k, ok := stored.KeyIn(state, id); ok && k.Revoked == 0 {
					k.Revoked = now.Unix()
					changed[stored.KeyPrefix+id] = k.Encode()
				}
			}
			return changed, nil
		})
		if err != nil {
			return partly(err, done, "missing keys were revoked before the error")
		}
		done += len(part)
	}
	return nil
}
