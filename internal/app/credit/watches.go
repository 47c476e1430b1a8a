package credit

import (
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/customer"
)

// keepWatchFor is how long a watch waits for its checkpoint. A gateway may be cut off from the control store meanwhile.
const keepWatchFor = time.Hour

// watches covers the costs that become final after a downgrade or a first top-up has read the count, but before this gateway has
// the checkpoint. Those costs are not in the checkpoint, and the gateway can't yet tell that they are late.
//
// So before it reads the count, the writer of a checkpoint has each gateway watch the customer. A watch adds up the final costs
// of its requests. The writer stores that sum in the checkpoint, as an open tally that the count includes. When the gateway finds its
// tally there, it reports what has been added since. If it crashes first, the tally is abandoned with its estimates like any other.
//
// The zero value is empty. It is safe for concurrent use, and requests take no lock.
type watches struct {
	writing    sync.Mutex
	byCustomer sync.Map // The values are of type []*watch, and are never changed in place.
}

// watch adds up the costs of a customer's requests in one quota. All attempts to write the same checkpoint share it.
type watch struct {
	id    string
	quota *config.Policy
	since atomic.Int64 // This is the mono.Time of the latest attempt.

	settled, refunded atomic.Int64

	reported customer.LateTally // watches.writing guards it.
}

// recordedIn returns the watch's tally if a checkpoint of the customer has it. The customer may be nil.
func (w *watch) recordedIn(c *customer.Customer) (lateReport, bool) {
	if c == nil {
		return lateReport{}, false
	}
	for _, credit := range c.Credits {
		if i := slices.IndexFunc(credit.Late, func(t customer.LateTally) bool { return t.ID == w.id }); i >= 0 {
			return lateReport{Customer: c.Name, Policy: credit.Policy, Until: credit.Until, LateTally: credit.Late[i]}, true
		}
	}
	return lateReport{}, false
}

func (all *watches) of(name string) []*watch {
	value, _ := all.byCustomer.Load(name)
	list, _ := value.([]*watch)
	return list
}

// pending returns the watch that still waits for its checkpoint, or nil.
func (all *watches) pending(c *customer.Customer, quota string) *watch {
	for _, w := range all.of(c.Name) {
		if _, isRecorded := w.recordedIn(c); !isRecorded && w.quota.AnswersTo(quota) {
			return w
		}
	}
	return nil
}

// begin watches the requests of a customer, or keeps the pending watch from expiring.
func (all *watches) begin(c *customer.Customer, quota *config.Policy, now mono.Time) {
	all.writing.Lock()
	defer all.writing.Unlock()
	if w := all.pending(c, quota.Name); w != nil {
		w.since.Store(int64(now))
		return
	}
	w := &watch{id: rand.Text(), quota: quota}
	w.since.Store(int64(now))
	all.byCustomer.Store(c.Name, append(slices.Clone(all.of(c.Name)), w))
}

// settle adds a cost or a refund to its watch, if it has one.
func (all *watches) settle(cost policy.FinalCost) {
	switch w := all.pending(cost.Customer, cost.Policy); {
	case w == nil:
	case cost.Units < 0:
		w.refunded.Add(min(-cost.Units, customer.MaxLimit))
	default:
		w.settled.Add(min(cost.Units, customer.MaxLimit))
	}
}

// reports closes the tallies that have reached a checkpoint, and forgets old watches. From then on the requests that are still
// running are late, and lateTallies has their estimates.
func (all *watches) reports(directory *customer.Directory, now mono.Time) (reports []lateReport) {
	all.writing.Lock()
	defer all.writing.Unlock()
	isOld := func(w *watch) bool { return now.Sub(mono.Time(w.since.Load())) > keepWatchFor }
	for key := range all.byCustomer.Range {
		name := key.(string)
		list := all.of(name)
		for _, w := range list {
			r, isRecorded := w.recordedIn(directory.Customer(name))
			settled, refunded := w.settled.Load(), w.refunded.Load()
			isReported := w.reported.Settled == settled && w.reported.Refunded == refunded && !r.Updated.After(w.reported.Updated)
			if !isRecorded || isReported {
				continue
			}
			r.Settled = settled
			r.Refunded = refunded
			r.Open = 0
			r.Running = false
			r.Lost = false
			r.Updated = laterThan(w.reported.Updated, laterThan(r.Updated, now.Wall()))
			w.reported = r.LateTally
			reports = append(reports, r)
		}
		if kept := slices.DeleteFunc(slices.Clone(list), isOld); len(kept) == 0 {
			all.byCustomer.Delete(name)
		} else if len(kept) < len(list) {
			all.byCustomer.Store(name, kept)
		}
	}
	return reports
}

// watchTallies has the tallies of all gateways' watches by customer.
type watchTallies map[string][]customer.LateTally

// advance replaces tallies by their later versions, and returns the customers that have settled or refunded more in between.
// The tally of a gateway that has fallen silent stays as it is.
func (all watchTallies) advance(later watchTallies) (changed map[string]bool) {
	changed = map[string]bool{}
	for name, tallies := range all {
		for i, earlier := range tallies {
			for _, t := range later[name] {
				if t.ID == earlier.ID && (t.Settled != earlier.Settled || t.Refunded != earlier.Refunded) {
					tallies[i] = t
					changed[name] = true
				}
			}
		}
	}
	return changed
}
