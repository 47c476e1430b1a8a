package billing

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/cluster/rpc"
	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/subscription"
)

// This file finds out whether a gateway lacks some customers or some of their plans.

// lossWatch is the fleet's usage. It notes the usage that the customers' histories don't explain, as after a restore.
type lossWatch struct {
	Usage
	basis     *basis
	month     subscription.Month
	lost      map[string]bool
	withdrawn map[string]bool // These have usage under a plan that was undone, or that the file dates otherwise.
}

func watchLosses(view Usage, m *basis, q usage.Query) *lossWatch {
	month := subscription.MonthOf(q.From, m.schema.Zone)
	return &lossWatch{Usage: view, basis: m, month: month, lost: map[string]bool{}, withdrawn: map[string]bool{}}
}

func (w *lossWatch) Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	if w.basis.plans == nil {
		return w.Usage.Scan(ctx, q, visit)
	}
	onlyKnown := onlyKnownCustomers(w.basis.conf)
	var last usage.Payer
	return w.Usage.Scan(ctx, q, func(s usage.Sum) {
		if s.Payer != last && s.Requests > 0 {
			last = s.Payer
			w.check(s.Payer, onlyKnown)
		}
		visit(s)
	})
}

func (w *lossWatch) check(stored usage.Payer, onlyKnown bool) {
	all := w.basis.customers
	payer, plan := stored.CutPlan()
	switch name := payer.Get(subscription.Dimension); {
	case name == "", name == usage.Overflow, plan.Default:
	case plan.Name != "" && !all.hasHad(name, plan.Name) && all.listed[name] == nil: // the file may correct its customers' past
		w.lost[name+" on "+plan.Name] = true
	case onlyKnown && all.stored[name] == nil && all.listed[name] == nil:
		w.lost[name] = true
	case plan.Name != "" && !w.isBilled(name, plan.Name):
		w.withdrawn[name+" on "+plan.Name] = true
	}
}

// isBilled reports whether a customer's history has a plan in this month, and has not undone it on its day.
func (w *lossWatch) isBilled(name, plan string) bool {
	kept := w.month.Kept(w.basis.plans.Periods[name], func(string) bool { return true })
	return slices.ContainsFunc(kept, func(p customer.Period) bool { return p.Plan == plan })
}

func (w *lossWatch) findings() (found []finding) {
	if len(w.withdrawn) > 0 {
		found = append(found, notice(kindPlan, "some requests are priced under a plan whose fee is not billed, "+
			"because the plan change was undone or has different dates: %s", some(slices.Sorted(maps.Keys(w.withdrawn)))))
	}
	if len(w.lost) == 0 {
		return found
	}
	return append(found, wrongSum(kindPlan, "restore the control store, or list the customers in the configuration file with "+
		"a `since` date; then close the month",
		"usage was recorded for customers that are unknown to this gateway or are on a different plan here, so their fees are not billed: %s",
		some(slices.Sorted(maps.Keys(w.lost)))))
}

// customersMethod takes whether the caller shares its control store. Unless both gateways do, it returns storedDigest.
var customersMethod = rpc.JSONMethod[bool, string]("invoices/customers")

func (b *Biller) describeCustomers(_ context.Context, callerShares bool) (string, error) {
	if callerShares && b.SharesCustomers() {
		return "", nil
	}
	return b.storedDigest(), nil
}

// storedDigest is equal at gateways whose stored customers got the same plans on the same days. It is empty if there are none.
func (b *Biller) storedDigest() string {
	zone := b.Schema().Zone
	var lines []string
	for _, c := range b.Customers.Stored() {
		for _, p := range c.Periods() {
			lines = append(lines, c.Name+"\t"+p.From.In(zone).Format(time.DateOnly)+"\t"+p.Plan)
		}
	}
	if lines == nil {
		return ""
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", lines)))
}

// unsharedCustomers finds the gateways that keep other customers than this one, in a control store of their own.
func (b *Biller) unsharedCustomers(ctx context.Context) []finding {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	shares := b.SharesCustomers()
	own := sync.OnceValue(b.storedDigest)
	names := b.others()
	var calls sync.WaitGroup
	for i, name := range names {
		calls.Go(func() {
			digest, err := rpc.Call(ctx, b.Peers, customersMethod, name, shares)
			unknown := err != nil && !isOlder(err) && !shares
			if !unknown && (digest == "" || digest == own()) {
				names[i] = ""
			}
		})
	}
	calls.Wait()
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	if len(names) == 0 {
		return nil
	}
	return []finding{wrongSum(kindPlan, "query the gateway that has all customers, or give all gateways the same `control` section",
		"this gateway may be missing customers that are stored only on %s", some(names))}
}
