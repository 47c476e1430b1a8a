package customers

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"weir/config"
	"weir/control"
	"weir/internal/api"
	"weir/internal/customer"
	"weir/internal/customer/keycsv"
	"weir/internal/customer/stored"
)

const (
	tableName  = "body" // in faults; the command line puts the file's name there
	rowsAtOnce = 10_000 // in one commit, if they fit a record
)

// keyImport is a table whose rows agree with each other.
type keyImport struct {
	registry    *Registry
	plans       map[string]string // that the rows name, by customer
	defaultPlan string
}

// importOutcome is what some rows would do to a state.
type importOutcome struct {
	api.ImportedKeys
	values values
	faults config.Faults

	ended, short int      // keys
	otherPlan    []string // customers
	inherited    []string // ids of stored keys whose customer has left the file
}

func (o *importOutcome) fault(row keycsv.Row, format string, args ...any) {
	if len(o.faults) < keycsv.MaxFaults {
		o.faults = append(o.faults, config.Fault{File: tableName, Line: row.Line, Col: 1, Message: fmt.Sprintf(format, args...)})
	}
}

// importKeys checks all rows before it commits any. It only adds, so it is safe to repeat.
func (r *Registry) importKeys(c *api.Call, x api.APIKeyImport) (done api.ImportedKeys, err error) {
	c.Write.DryRun = x.DryRun
	if err := r.checkPlan(x.Plan); err != nil {
		return done, invalid("plan", err)
	}
	rows, err := keycsv.Read(tableName, x.Body, r.zone)
	if err != nil {
		return done, err
	}
	if len(rows) > rowsAtOnce {
		defer debug.FreeOSMemory() // the table takes several times the memory of its keys
	}
	im := &keyImport{registry: r, plans: map[string]string{}, defaultPlan: x.Plan}
	rows, faults := im.reconcile(rows)
	state, err := r.store.Sync(c.Context())
	if err != nil {
		return done, err
	}
	whole := im.plan(state, rows, time.Now())
	if faults = append(faults, whole.faults...); len(faults) > 0 {
		slices.SortStableFunc(faults, func(a, b config.Fault) int { return a.Line - b.Line })
		return done, faults
	}
	done = whole.ImportedKeys
	done.Warnings = whole.warnings()
	c.Audit("keys", done.Keys, "customers", done.Customers)
	if x.DryRun || len(whole.values) == 0 {
		return done, nil
	}
	return done, im.commit(c, rows)
}

// commit writes rows in as few commits as fit.
func (im *keyImport) commit(c *api.Call, rows []keycsv.Row) error {
	size := rowsAtOnce
	for done := 0; done < len(rows); {
		part := rows[done:min(done+size, len(rows))]
		detail := fmt.Sprintf("lines %d to %d", part[0].Line, part[len(part)-1].Line)
		err := im.registry.commit(c, importAction, detail, func(state *control.State, now time.Time) (values, error) {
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
			return partly(err, done, "rows were imported before that")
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
		if plan, named := im.plans[row.Customer]; named && row.Plan != "" && row.Plan != plan {
			o.fault(row, "plan: line %d gives the customer %q the plan %q: make them the same", planLines[row.Customer], row.Customer, plan)
		} else if !named && row.Plan != "" {
			im.plans[row.Customer] = row.Plan
			planLines[row.Customer] = row.Line
		}
		if row.HasKey {
			if i, twice := firstWithID[row.Hash.ID()]; twice {
				first := kept[i]
				same := first.Customer == row.Customer && first.Expires.Equal(row.Expires) && slices.Equal(first.Scopes, row.Scopes)
				if !same || first.Hash != row.Hash {
					o.fault(row, "line %d has the key %s too, and says something else of it: keep one of the two", first.Line, row.Hash.ID())
				}
				continue
			}
			firstWithID[row.Hash.ID()] = len(kept)
		}
		kept = append(kept, row)
	}
	return kept, o.faults
}

// plan returns what rows add to a state. A row whose key is known changes nothing, so it revives neither a key nor a customer.
func (im *keyImport) plan(state *control.State, rows []keycsv.Row, now time.Time) *importOutcome {
	o := &importOutcome{values: values{}}
	seen := map[string]bool{} // customers
	for _, row := range rows {
		if row.HasKey && !im.addKey(o, state, row, now) {
			continue
		}
		if !seen[row.Customer] {
			seen[row.Customer] = im.addCustomer(o, state, row, now)
		}
	}
	return o
}

func (im *keyImport) addKey(o *importOutcome, state *control.State, row keycsv.Row, now time.Time) (added bool) {
	id := row.Hash.ID()
	known, exists := im.registry.keyIn(state, id)
	switch {
	case exists && customer.Hash(known.Hash) != row.Hash:
		o.fault(row, "by chance, another key has the id %s already: give the customer a new key instead of this one", id)
		return false
	case exists && known.Customer != row.Customer:
		o.fault(row, "the key %s belongs to the customer %q already", id, known.Customer)
		return false
	case exists && (known.Origin != stored.FromFile || known.EndedBy(now)): // a working key of the file can move to the store
		o.Known++
		if known.EndedBy(now) {
			o.ended++
		}
		return false
	}
	k := stored.Key{
		Hash:     row.Hash[:],
		Customer: row.Customer,
		Name:     row.Name,
		Scopes:   distinct(row.Scopes),
		Created:  now.Unix(),
		Expires:  stored.Unix(row.Expires),
		Origin:   stored.Imported,
	}
	o.values[stored.KeyPrefix+id] = k.Encode()
	o.Keys++
	if row.Short {
		o.short++
	}
	if k.EndedBy(now) {
		o.ended++
	}
	return true
}

// addCustomer creates a row's customer if need be. It returns false if a later row may still have to.
func (im *keyImport) addCustomer(o *importOutcome, state *control.State, row keycsv.Row, now time.Time) (settled bool) {
	r := im.registry
	plan, named := im.plans[row.Customer]
	current := stored.CustomerIn(state, row.Customer)
	if current.Exists() || r.directory.InFile(row.Customer) {
		if c := r.directory.Customer(row.Customer); c != nil && named && c.Plan != plan {
			o.otherPlan = append(o.otherPlan, row.Customer)
		}
		return true
	}
	if current.Deleted && !row.HasKey {
		o.Warnings = append(o.Warnings[:min(len(o.Warnings), 5)], fmt.Sprintf("line %d: the customer %q stays deleted", row.Line, row.Customer))
		return false
	}
	if !named {
		plan = im.defaultPlan
	}
	if err := r.checkPlan(plan); err != nil {
		o.fault(row, "plan: %v", err)
	} else if plan == "" && len(r.conf().Plans) > 0 {
		o.fault(row, "there is no customer %q: to create it, name its plan in a column plan or with --plan", row.Customer)
	}
	o.values[stored.CustomerPrefix+row.Customer] = current.WithPlan(plan, now).Encode()
	o.Customers++
	o.inherited = append(o.inherited, r.workingKeys(state, row.Customer, now)...)
	return true
}

func (o *importOutcome) warnings() []string {
	all := o.Warnings
	if o.ended > 0 {
		all = append(all, "revoked or expired, and so without effect: "+count(o.ended, "key"))
	}
	if o.short > 0 {
		all = append(all, "shorter than 16 characters, and so easy to guess: "+count(o.short, "key")+"; rotate such keys soon")
	}
	if o.otherPlan != nil {
		all = append(all, "existing customers keep their plans, although the table names others: "+some(o.otherPlan))
	}
	if o.inherited != nil {
		all = append(all, inheritedKeys+some(o.inherited))
	}
	return all
}
