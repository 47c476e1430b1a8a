package customers

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/customers/keycsv"
	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

const (
	tableName  = "body" // in faults; the command line puts the file's name there
	rowsAtOnce = 10_000 // in one commit, if they fit a record
)

// keyImport is a table whose rows agree with each other.
type keyImport struct {
	api.APIKeyImport
	registry *Registry
	table    keycsv.Table
	plans    map[string]string // that the rows name, by customer

	disabledPlans map[string][]string // the plans that the rows name, for each customer whose rows are all disabled
}

// importOutcome is what some rows would do to a state.
type importOutcome struct {
	api.ImportedKeys
	values values
	faults config.Faults

	short      int                 // keys
	pending    map[string][]string // the keys or customers whose differences are not applied, by the format of their warning
	notCreated []string            // customers that have only disabled or expired keys
	twins      []string            // pairs of working ids of one key, with and without its scheme
	successors []string            // ids of keys that a rotation made from one that the table ends
	inherited  []string            // ids of stored keys whose customer has left the file
	revived    []string            // deleted customers that a new key creates again
}

func (o *importOutcome) fault(row keycsv.Row, format string, args ...any) {
	if len(o.faults) < keycsv.MaxFaults {
		o.faults = append(o.faults, config.Fault{File: tableName, Line: row.Line, Col: 1, Message: fmt.Sprintf(format, args...)})
	}
}

// importKeys checks all rows before it commits any. It is safe to repeat, and only adds unless x asks for more.
func (r *Registry) importKeys(c *api.Call, x api.APIKeyImport) (done api.ImportedKeys, err error) {
	c.Write.DryRun = x.DryRun
	if err := r.allowances.checkPlan(x.Plan); err != nil {
		return done, Invalid("plan", err)
	}
	options := keycsv.Options{Zone: r.zone, Now: time.Now(), Columns: x.Columns, KeepScheme: readsOnlyWholeKeys(r.conf())}
	table, err := keycsv.Read(tableName, x.Body, options)
	if err != nil {
		return done, err
	}
	rows := table.Rows
	if x.RevokeMissing && !slices.ContainsFunc(rows, func(row keycsv.Row) bool { return row.HasKey }) {
		return done, Invalid("revoke_missing", errors.New("the table has no keys, so the import would revoke all previously imported keys; export the table again"))
	}
	if len(rows) > rowsAtOnce {
		defer debug.FreeOSMemory() // the table takes several times the memory of its keys
	}
	im := &keyImport{APIKeyImport: x, registry: r, table: table, plans: map[string]string{}, disabledPlans: disabledPlans(rows)}
	rows, faults := im.reconcile(rows)
	state, err := r.store.Sync(c.Context())
	if err != nil {
		return done, err
	}
	r.Follow()
	whole := im.plan(state, rows, time.Now())
	if faults = append(faults, whole.faults...); len(faults) > 0 {
		slices.SortStableFunc(faults, func(a, b config.Fault) int { return a.Line - b.Line })
		return done, faults
	}
	var missing []string
	if whole.Known > 0 || x.RevokeMissing { // a table without any known key is a further one, not a newer one
		missing = im.compareMissing(whole, state, rows, time.Now())
	}
	done = whole.ImportedKeys
	done.Warnings = append(table.Warnings, whole.warnings()...)
	c.Audit("keys", done.Keys, "customers", done.Customers, "applied", done.Applied)
	if x.DryRun {
		return done, nil
	}
	if len(whole.values) > 0 {
		if err := im.commit(c, rows); err != nil {
			return done, err
		}
	}
	return done, im.revoke(c, missing)
}

// readsOnlyWholeKeys reports whether routes accept keys, and none of them from Authorization, where a scheme precedes the key.
func readsOnlyWholeKeys(c *config.Config) (only bool) {
	for i := range c.Routes {
		auth := c.Routes[i].Auth
		if auth == nil || !auth.Accepts("key") {
			continue
		}
		if auth.Key == (config.KeyAuth{}) || strings.EqualFold(auth.Key.Header, "authorization") {
			return false
		}
		only = true
	}
	return only
}

// commit writes rows in as few commits as fit.
func (im *keyImport) commit(c *api.Call, rows []keycsv.Row) error {
	size := rowsAtOnce
	for done := 0; done < len(rows); {
		part := rows[done:min(done+size, len(rows))]
		detail := fmt.Sprintf("lines %d to %d", part[0].Line, part[len(part)-1].Line)
		err := im.registry.Commit(c, importAction, detail, func(state *control.State, now time.Time) (values, error) {
			o := im.plan(state, part, now)
			if o.faults != nil { // another writer came between
				return nil, o.faults
			}
			return o.values, nil
		})
		switch {
		case errors.Is(err, control.ErrTooLarge) && len(part) > 1:
			size = len(part) / 2
		case err != nil:
			return partly(err, done, "rows were imported before the error")
		default:
			done += len(part)
		}
	}
	return nil
}

// reconcile checks the rows against each other and the file's plans, and returns them without repetitions.
func (im *keyImport) reconcile(rows []keycsv.Row) ([]keycsv.Row, config.Faults) {
	var o importOutcome
	planLines := map[string]int{}
	firstWithID := map[string]int{} // index in kept
	kept := rows[:0]
	for _, row := range rows {
		if row.Disabled { // its plan may be a former one
			row.Plan = ""
		}
		if plan, named := im.plans[row.Customer]; named && row.Plan != "" && row.Plan != plan {
			o.fault(row, "plan: line %d already puts the customer %q on the plan %q: "+
				"use the same plan in both rows", planLines[row.Customer], row.Customer, plan)
		} else if !named && row.Plan != "" {
			im.plans[row.Customer] = row.Plan
			planLines[row.Customer] = row.Line
		}
		if row.HasKey {
			if i, twice := firstWithID[row.Hash.ID()]; twice {
				first := kept[i]
				same := first.Customer == row.Customer && first.Expires.Equal(row.Expires) && slices.Equal(first.Scopes, row.Scopes)
				if !same || first.Hash != row.Hash || first.Disabled != row.Disabled {
					o.fault(row, "line %d lists the same key %s with different values: remove one of the rows", first.Line, row.Hash.ID())
				}
				kept[i].Twin = cmp.Or(first.Twin, row.Twin)
				continue
			}
			firstWithID[row.Hash.ID()] = len(kept)
		}
		kept = append(kept, row)
	}
	return kept, o.faults
}

// plan returns what rows do to a state. A row that is disabled or expired, or whose key is known, creates and revives no customer.
func (im *keyImport) plan(state *control.State, rows []keycsv.Row, now time.Time) *importOutcome {
	o := &importOutcome{values: values{}, pending: map[string][]string{}}
	seen := map[string]bool{} // customers
	for _, row := range rows {
		isNew := !row.HasKey || im.planKey(o, state, row, now)
		switch {
		case seen[row.Customer]:
		case im.registry.checkOwner(state, row.Customer) == nil:
			seen[row.Customer] = true
			im.comparePlan(o, state, row, now)
		case isNew && isDisabledOrExpired(row, now): // the customer would be billed its plan's fee
			o.notCreated = append(o.notCreated, row.Customer)
		case isNew:
			seen[row.Customer] = im.addCustomer(o, state, row, now)
		}
	}
	o.notCreated = slices.DeleteFunc(distinct(o.notCreated), func(name string) bool { return seen[name] })
	return o
}

// knownKey returns the key that applies under a hash. It records a fault if that is not the row's.
func (im *keyImport) knownKey(o *importOutcome, state *control.State, row keycsv.Row, hash customer.Hash) (k stored.Key, exists, ok bool) {
	k, exists = im.registry.keyIn(state, hash.ID())
	switch {
	case exists && customer.Hash(k.Hash) != hash:
		o.fault(row, "the key's ID %s collides with that of another key: issue the customer a new key instead", hash.ID())
	case exists && k.Customer != row.Customer:
		o.fault(row, "the key %s already belongs to the customer %q", hash.ID(), k.Customer)
	default:
		ok = true
	}
	return k, exists, ok
}

// planKey adds a row's key, or compares it with the stored one.
func (im *keyImport) planKey(o *importOutcome, state *control.State, row keycsv.Row, now time.Time) (added bool) {
	known, exists, ok := im.knownKey(o, state, row, row.Hash)
	if !ok {
		return false
	}
	end := stored.Unix(row.Expires)
	scopes := distinct(row.Scopes)
	if row.Twin != nil { // an earlier import may have stored the other form, and its end holds for both
		twin, twinExists, ok := im.knownKey(o, state, row, *row.Twin)
		if !ok {
			return false
		}
		if twinExists {
			im.compareKey(o, state, row, twin, now)
		}
		if twinExists && !exists && (twin.EndedBy(now) || twin.ReplacedBy != "") {
			return false
		}
		if twinExists && !twin.EndedBy(now) && !isDisabledOrExpired(row, now) && !known.EndedBy(now) {
			im.nameTwin(o, row, twin)
		}
		if endsBefore(twin.Expires, end) && !im.Extend {
			end = twin.Expires
		}
		if !im.table.HasScopes {
			scopes = distinct(twin.Scopes)
		}
	}
	switch {
	case !exists:
	case known.Origin != stored.FromFile || known.EndedBy(now) || row.Disabled: // a working key of the file can move to the store
		im.compareKey(o, state, row, known, now)
		return false
	case endsBefore(known.Expires, end) && !im.table.HasExpiry:
		end = known.Expires
	}
	if exists && !im.table.HasScopes {
		scopes = distinct(known.Scopes)
	}
	k := stored.Key{
		Hash:     row.Hash[:],
		Customer: row.Customer,
		Name:     row.Name,
		Scopes:   scopes,
		Created:  now.Unix(),
		Expires:  end,
		Origin:   stored.Imported,
	}
	if row.Disabled {
		k.Revoked = now.Unix()
	}
	o.values[stored.KeyPrefix+k.ID()] = k.Encode()
	o.Keys++
	if row.Short {
		o.short++
	}
	return true
}

// addCustomer creates a row's customer, unless it stays deleted. It returns false if a later row may still have to.
func (im *keyImport) addCustomer(o *importOutcome, state *control.State, row keycsv.Row, now time.Time) (settled bool) {
	r := im.registry
	plan, named := im.plans[row.Customer]
	current := stored.CustomerIn(state, row.Customer)
	if current.Deleted && !row.HasKey {
		o.Warnings = append(o.Warnings[:min(len(o.Warnings), 5)], fmt.Sprintf("line %d: the customer %q remains deleted", row.Line, row.Customer))
		return false
	}
	if current.Deleted {
		o.revived = append(o.revived, row.Customer)
	}
	if !named {
		plan = im.Plan
	}
	if err := r.allowances.checkPlan(plan); err != nil {
		o.fault(row, "plan: %v", err)
	} else if plan == "" && len(r.conf().Plans) > 0 {
		o.fault(row, "there is no customer %q: to create it, specify its plan in a plan column or with --plan", row.Customer)
	}
	o.values[stored.CustomerPrefix+row.Customer] = current.WithPlan(plan, now).Encode()
	o.Customers++
	o.inherited = append(o.inherited, r.workingKeys(state, row.Customer, now)...)
	return true
}

func (o *importOutcome) warnings() []string {
	all := append(o.Warnings, o.pendingWarnings()...)
	if o.revived != nil {
		all = append(all, "importing a new key recreates these deleted customers, "+
			"so those customers' other credentials also work again: "+printable.List(o.revived, 5))
	}
	if o.short > 0 {
		all = append(all, "easy to guess (shorter than 16 characters): "+printable.Count(o.short, "key")+"; rotate these keys soon")
	}
	if len(o.notCreated) > 0 {
		all = append(all, "these customers are skipped because all their rows are disabled or expired: "+some(o.notCreated))
	}
	if o.twins != nil {
		all = append(all, "these keys have two active IDs, one with the scheme prefix (such as Bearer) and one without, "+
			"so you must revoke both to disable a key: "+some(o.twins))
	}
	if o.successors != nil {
		all = append(all, "the imported file marks these rotated keys as disabled or expired, but their replacements still work: "+some(o.successors))
	}
	if o.inherited != nil {
		all = append(all, inheritedKeys+some(o.inherited))
	}
	return all
}
