package turns

import (
	"container/list"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

const (
	openEvery   = 16  // turns among which one is open to the lower bands
	idleTenants = 256 // tenants without waiters that a band remembers
	scanned     = 64  // tenants that an estimate looks at
)

// openCost is what an open turn costs a band, so that High, Normal and Low share those turns 4:2:1.
var openCost = [shaping.Bands]int{shaping.High: 1, shaping.Normal: 2, shaping.Low: 4}

// order keeps a line's waiters in the order in which they are served.
type order struct {
	bands  [shaping.Bands]*band // nil until a request of the band arrives
	length int
	units  int64
	ranks  uint64
	closed int // turns given while several bands waited, since the last open one
	opened int // openStart of the band that had the last open turn
}

// band has the waiters of one priority.
type band struct {
	virtual   float64 // latest start of a request that was served
	tenants   map[uint64]*tenant
	byStart   ranking[tenant] // tenants that wait, the next to be served first
	byBacklog ranking[tenant] // the same, the longest for its weight first
	idle      list.List       // of *tenant, the longest idle first
	waiters   list.List       // of *Waiter, the oldest first
	units     int64
	openStart int
}

func newBand() *band {
	b := &band{tenants: map[uint64]*tenant{}}
	b.byStart.position = func(t *tenant) *int { return &t.byStart }
	b.byStart.before = func(x, y *tenant) bool { return x.start < y.start || (x.start == y.start && x.rank < y.rank) }
	b.byBacklog.position = func(t *tenant) *int { return &t.byBacklog }
	b.byBacklog.before = func(x, y *tenant) bool { return x.backlog() > y.backlog() }
	return b
}

// waiting returns how many wait in b, which may be nil.
func (b *band) waiting() int {
	if b == nil {
		return 0
	}
	return b.waiters.Len()
}

func weightOf(c shaping.Class) float64 { return float64(max(1, c.Weight)) }

// add puts w among the waiters.
func (o *order) add(w *Waiter) {
	if o.bands[w.Class.Band] == nil {
		o.bands[w.Class.Band] = newBand()
	}
	b := o.bands[w.Class.Band]
	t := b.tenants[w.Class.Flow]
	if t == nil {
		t = &tenant{flow: w.Class.Flow, byStart: -1, byBacklog: -1}
		b.tenants[t.flow] = t
	}
	t.weight = weightOf(w.Class)
	t.units += w.Units
	if t.waiters.Len() == 0 {
		o.activate(b, t, w)
	}
	b.byBacklog.fix(t)
	w.tenant = t
	w.inTenant = insertByArrival(&t.waiters, w)
	w.inBand = insertByArrival(&b.waiters, w)
	b.units += w.Units
	o.units += w.Units
	o.length++
}

// activate ranks a tenant whose first waiter is w. If w has been called before, the tenant gets its place back.
func (o *order) activate(b *band, t *tenant, w *Waiter) {
	if t.idle != nil {
		b.idle.Remove(t.idle)
		t.idle = nil
	}
	if w.tenant != t {
		t.start = max(t.start, b.virtual)
		t.rank = o.nextRank()
	}
	b.byStart.add(t)
	b.byBacklog.add(t)
}

func (o *order) nextRank() uint64 {
	o.ranks++
	return o.ranks
}

// remove takes w out at no charge.
func (o *order) remove(w *Waiter) {
	b, t := o.bands[w.Class.Band], w.tenant
	t.waiters.Remove(w.inTenant)
	b.waiters.Remove(w.inBand)
	t.units -= w.Units
	b.units -= w.Units
	o.units -= w.Units
	o.length--
	if t.waiters.Len() > 0 {
		b.byBacklog.fix(t)
		return
	}
	b.byStart.remove(t)
	b.byBacklog.remove(t)
	t.idle = b.idle.PushBack(t)
	if b.idle.Len() > idleTenants {
		delete(b.tenants, b.idle.Remove(b.idle.Front()).(*tenant).flow)
	}
}

// next returns the best waiter, or nil.
func (o *order) next(terms *Terms, now mono.Time) *Waiter {
	highest := o.highest()
	if highest < 0 {
		return nil
	}
	b := o.bands[highest]
	if aged := o.agedBelow(highest, terms.Aging, now); aged != nil {
		b = aged
	}
	if !terms.Fair {
		return waiterAt(b.waiters.Front()).tenant.next(now)
	}
	return b.byStart.first().next(now)
}

// highest returns the highest band that has waiters, or -1.
func (o *order) highest() int {
	for i, b := range o.bands {
		if b.waiting() > 0 {
			return i
		}
	}
	return -1
}

// agedBelow returns the band that gets the next turn as an open one, or nil.
func (o *order) agedBelow(highest int, aging time.Duration, now mono.Time) (first *band) {
	if aging == 0 || o.closed < openEvery-1 {
		return nil
	}
	for _, b := range o.bands[highest+1:] {
		hasAged := b.waiting() > 0 && now.Sub(waiterAt(b.waiters.Front()).Arrived) >= aging
		if hasAged && (first == nil || b.openStart < first.openStart) {
			first = b
		}
	}
	return first
}

// charge is what serving a request has changed in an order.
type charge struct {
	units     float64
	rank      uint64 // its tenant's earlier one
	wasOpen   bool
	wasClosed bool
}

// serve takes w out, and charges its band, and its tenant for so many units.
func (o *order) serve(w *Waiter, units float64) {
	b, t := o.bands[w.Class.Band], w.tenant
	w.charge = charge{units: units, rank: t.rank, wasOpen: int(w.Class.Band) > o.highest()}
	switch {
	case w.charge.wasOpen:
		o.closed = 0
		o.opened = max(o.opened, b.openStart)
		b.openStart = o.opened + openCost[w.Class.Band]
	case o.length > b.waiting() && o.closed < openEvery-1:
		o.closed++
		w.charge.wasClosed = true
	}
	b.virtual = max(b.virtual, t.start)
	t.start += units / t.weight
	t.rank = o.nextRank()
	b.byStart.fix(t)
	o.remove(w)
}

// uncharge takes back what serve has charged for a request that has got no units.
func (o *order) uncharge(w *Waiter) {
	b, t := o.bands[w.Class.Band], w.tenant
	if w.charge.wasOpen {
		o.closed = openEvery - 1
		b.openStart -= openCost[w.Class.Band]
	} else if w.charge.wasClosed {
		o.closed = max(0, o.closed-1)
	}
	t.start -= w.charge.units / t.weight
	t.rank = min(t.rank, w.charge.rank)
	b.byStart.fix(t)
}

// keptPlaces returns how many waiters of each band no other band displaces. Without them, aging would find nobody to serve.
func (o *order) keptPlaces() int { return min(1, o.length/(openEvery/2)) }

// worst returns the newest request of the longest backlog in the lowest band, or nil.
func (o *order) worst() *Waiter {
	for i := len(o.bands) - 1; i >= 0; i-- {
		if b := o.bands[i]; b.waiting() > o.keptPlaces() {
			return waiterAt(b.byBacklog.first().waiters.Back())
		}
	}
	return nil
}

// outranksWorst reports whether the worst waiter would give way to a newcomer.
func (o *order) outranksWorst(w *Waiter) bool {
	worst := o.worst()
	switch {
	case worst == nil:
		return false
	case o.bands[w.Class.Band].waiting() < o.keptPlaces():
		return true
	case worst.Class.Band != w.Class.Band:
		return worst.Class.Band > w.Class.Band
	}

	// The longest backlog must stay the longest while it makes room. Otherwise w would displace others, and then itself.
	left := float64(worst.tenant.units-max(0, w.Units-worst.Units)) / worst.tenant.weight
	return left > float64(o.backlogOf(w.Class)+w.Units)/weightOf(w.Class)
}

func (o *order) tenantOf(c shaping.Class) *tenant {
	if b := o.bands[c.Band]; b != nil {
		return b.tenants[c.Flow]
	}
	return nil
}

// backlogOf returns the units that wait in c's flow.
func (o *order) backlogOf(c shaping.Class) int64 {
	if t := o.tenantOf(c); t != nil {
		return t.units
	}
	return 0
}

// ahead estimates the units that are served before a newcomer, if nobody else comes or leaves.
func (o *order) ahead(w *Waiter, terms *Terms, now mono.Time) float64 {
	var overtaken int64
	if t := o.tenantOf(w.Class); t != nil && t.isGivingUp(now) {
		overtaken = t.units
	}
	if !terms.Fair {
		return float64(o.units - overtaken)
	}
	higher := 0.0
	for _, b := range o.bands[:w.Class.Band] {
		if b != nil {
			higher += float64(b.units)
		}
	}
	own := o.bands[w.Class.Band].ahead(w, overtaken)
	if terms.Aging > 0 {
		higher = min(higher, (own+float64(w.Units))*openEvery)
	}
	return higher + own
}

// ahead is the same within a band, which may be nil. w overtakes so many units of its own tenant. Of many tenants, it takes a sample.
func (b *band) ahead(w *Waiter, overtaken int64) float64 {
	if b.waiting() == 0 {
		return 0
	}
	start, own := b.virtual, 0.0
	mine := b.tenants[w.Class.Flow]
	if mine != nil {
		own = float64(mine.units - overtaken)
		start = max(start, mine.start) + own*mine.accuracy.ratio()/mine.weight
	}
	all := b.byStart.items
	stride := 1 + len(all)/scanned
	others := 0.0
	for i := 0; i < len(all); i += stride {
		if t := all[i]; t != mine && t.start <= start {
			first := float64(waiterAt(t.waiters.Front()).Units)
			others += min(float64(t.units), max(first, (start-t.start)*t.weight/t.accuracy.ratio()))
		}
	}
	return min(float64(b.units), own+others*float64(stride))
}
