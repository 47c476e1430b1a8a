package turns

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/shaping"
)

const ms = time.Millisecond

// model is a naive line: it keeps lists, and searches them for each decision.
type model struct {
	terms   Terms
	waiting []*Waiter // by arrival
	turns   []*turn
	saved   []saving // one for each unit
	start   map[shaping.Class]float64
	rank    map[shaping.Class]int
	ranks   int
	virtual [shaping.Bands]float64
	states  map[*Waiter]State
}

func flowOf(w *Waiter) shaping.Class { return w.Class }

func (m *model) backlog(c shaping.Class) (units int64) {
	for _, w := range m.waiting {
		if flowOf(w) == c {
			units += w.Units
		}
	}
	return units
}

func (m *model) add(w *Waiter, booked mono.Time) {
	if c := flowOf(w); m.backlog(c) == 0 {
		m.start[c] = max(m.start[c], m.virtual[c.Band])
		m.ranks++
		m.rank[c] = m.ranks
	}
	m.waiting = append(m.waiting, w)
	if booked != 0 {
		m.turns = append(m.turns, &turn{at: booked, units: w.Units, owner: w})
	}
}

func (m *model) remove(w *Waiter, s State) {
	m.waiting = slices.DeleteFunc(m.waiting, func(o *Waiter) bool { return o == w })
	m.states[w] = s
}

func (m *model) best() *Waiter {
	best := m.waiting[0]
	for _, w := range m.waiting {
		a, b := flowOf(w), flowOf(best)
		isEarlier := m.start[a] < m.start[b] || (m.start[a] == m.start[b] && m.rank[a] < m.rank[b])
		if m.terms.Fair && (a.Band < b.Band || (a.Band == b.Band && isEarlier)) {
			best = w
		}
	}
	return best
}

func (m *model) serve(w *Waiter) {
	c := flowOf(w)
	m.virtual[c.Band] = max(m.virtual[c.Band], m.start[c])
	m.start[c] += float64(w.Units) / float64(c.Weight)
	m.ranks++
	m.rank[c] = m.ranks
	m.remove(w, Called)
}

func (m *model) expire(now mono.Time) {
	if len(m.waiting) > 0 && m.terms.Fair {
		return
	}
	for len(m.saved) > 0 && (m.saved[0].until < now || (len(m.waiting) == 0 && m.terms.Paced)) {
		m.saved = m.saved[1:]
	}
}

func (m *model) serveSaved() {
	for len(m.waiting) > 0 && m.best().Units <= int64(len(m.saved)) {
		m.saved = m.saved[m.best().Units:]
		m.serve(m.best())
	}
}

func (m *model) advance(now mono.Time) {
	slices.SortStableFunc(m.turns, func(a, b *turn) int { return int(a.at - b.at) })
	for ; len(m.turns) > 0 && m.turns[0].at <= now; m.turns = m.turns[1:] {
		t := m.turns[0]
		m.expire(t.at)
		if !m.terms.Fair && slices.Contains(m.waiting, t.owner) {
			m.serve(t.owner)
			continue
		}
		for range t.units {
			m.saved = append(m.saved, saving{1, t.at.Add((&line{terms: m.terms}).lifetime(t.units))})
		}
		m.serveSaved()
	}
	m.expire(now)
	m.serveSaved()
}

// world has a real bucket, and the lines of several gateways in front of it.
type world struct {
	t       *rapid.T
	terms   Terms
	bucket  *limiter.Limiter
	spec    limiter.Spec
	lines   []*line
	models  []*model
	now     mono.Time
	all     []*visit
	settles bool
}

type visit struct {
	*Waiter
	gateway      int
	booked, sent mono.Time
	cost         int64
	charge       limiter.Charge
	isOver       bool
}

func newWorld(t *rapid.T) *world {
	w := &world{t: t, now: mono.Time(time.Hour), settles: rapid.Bool().Draw(t, "settles")}
	w.terms = Terms{Fair: rapid.Bool().Draw(t, "fair"), Paced: rapid.Bool().Draw(t, "leaky")}
	w.terms.Rate = limiter.Rate{N: 100, Per: time.Second, Burst: rapid.Int64Range(10, 60).Draw(t, "burst")}
	w.spec = limiter.Spec{Algorithm: limiter.TokenBucket, Rate: w.terms.Rate, MaxWait: 500 * ms}
	if w.terms.Paced {
		w.spec.Algorithm = limiter.LeakyBucket
	}
	if w.settles {
		w.terms.Lends = w.terms.Rate.Burst
	}
	var err error
	if w.bucket, err = limiter.New("p", w.spec, limiter.Options{MaxBytes: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	for range rapid.IntRange(1, 3).Draw(t, "gateways") {
		w.lines = append(w.lines, newLine(w.terms))
		w.models = append(w.models, &model{terms: w.terms, start: map[shaping.Class]float64{}, rank: map[shaping.Class]int{}, states: map[*Waiter]State{}})
	}
	return w
}

const largest = 5

func (w *world) arrive() {
	t := w.t
	v := &visit{gateway: rapid.IntRange(0, len(w.lines)-1).Draw(t, "gateway")}
	v.Waiter = &Waiter{Units: rapid.Int64Range(1, largest).Draw(t, "units"), Arrived: w.now, Signal: make(chan struct{}, 1)}
	flow := rapid.Uint16Range(1, 3).Draw(t, "tenant")
	v.Class = shaping.Class{Band: shaping.Normal, Flow: uint64(flow), Weight: 1 << flow}
	if w.terms.Fair {
		v.Class.Band = shaping.Band(rapid.IntRange(0, 3).Draw(t, "band"))
	}
	v.cost = v.Units
	l, m := w.lines[v.gateway], w.models[v.gateway]
	v.charge.Add(w.bucket, limiter.Key{}, v.Units)
	switch refused := v.charge.Take(w.now); {
	case refused >= 0 && !l.hasPlace(v.Waiter):
		return
	case refused < 0 && v.charge.Wait() == 0:
		v.sent, v.isOver = w.now, true
		w.all = append(w.all, v)
		return
	case refused < 0:
		v.booked = w.now.Add(v.charge.Wait())
	}
	w.all = append(w.all, v)
	l.join(v.Waiter, v.booked, mono.Never, w.now)
	m.add(v.Waiter, v.booked)
	for _, o := range slices.Clone(m.waiting) { // TestDisplacement checks who gives way.
		if o.state == Displaced {
			m.remove(o, Displaced)
		}
	}
}

// pick returns a request in that state, or nil.
func (w *world) pick(s State) *visit {
	fits := slices.DeleteFunc(slices.Clone(w.all), func(v *visit) bool { return v.isOver || v.state != s })
	if len(fits) == 0 {
		return nil
	}
	return fits[rapid.IntRange(0, len(fits)-1).Draw(w.t, "request")]
}

func (w *world) depart() {
	v := w.pick(Waiting)
	if v == nil {
		return
	}
	v.isOver = true
	m := w.models[v.gateway]
	m.remove(v.Waiter, Ended)
	if w.lines[v.gateway].leave(v.Waiter, false, w.now) {
		v.charge.Refund(w.now)
		m.turns = slices.DeleteFunc(m.turns, func(t *turn) bool { return t.owner == v.Waiter })
	}
}

func (w *world) settle() {
	if v := w.pick(Called); v != nil && w.settles {
		v.isOver = true
		v.cost = rapid.Int64Range(0, v.Units).Draw(w.t, "cost")
		l := w.lines[v.gateway]
		l.giveBack(v.Waiter, v.Units-v.cost, w.now)
		l.finish(v.Waiter, false, w.now)
	}
}

// raise doubles the limit, as a reload does.
func (w *world) raise() {
	w.spec.Rate.N *= 2
	if err := w.bucket.SetSpec(w.spec, w.now); err != nil {
		w.t.Fatal(err)
	}
	w.terms.Rate = w.spec.Rate
	for i, l := range w.lines {
		l.adopt(w.terms, w.now)
		w.models[i].terms = w.terms
		for _, t := range w.models[i].turns {
			t.at = w.now.Add(t.at.Sub(w.now) / 2)
		}
	}
}

// update brings all lines to the present, and compares them with their models.
func (w *world) update() {
	for i, l := range w.lines {
		l.advance(w.now)
		w.models[i].advance(w.now)
	}
	for i, v := range w.all {
		if v.state == Called && v.sent == 0 {
			v.sent = w.now
		}
		if v.line == nil {
			continue
		}
		if want := w.models[v.gateway].states[v.Waiter]; v.state != want && !w.settles {
			w.t.Fatalf("at %v, request %d is in state %d, and in the model in %d", w.now, i, v.state, want)
		}
		if !w.terms.Fair && v.state == Waiting && v.booked != 0 && v.booked <= w.now {
			w.t.Fatalf("request %d has missed its turn", i)
		}
	}
}

// pass lets time go by, and stops at each turn.
func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); w.now < end; w.update() {
		w.now = end
		for _, l := range w.lines {
			if t := l.turns.first(); t != nil {
				w.now = min(w.now, t.at)
			}
		}
	}
}

// checkBound checks each interval that begins at from or later.
func (w *world) checkBound(from mono.Time) {
	allowance := int64(0)
	if w.terms.Fair || w.settles {
		allowance = int64(len(w.lines)) * (largest + w.terms.Lends)
	}
	sent := slices.DeleteFunc(slices.Clone(w.all), func(v *visit) bool { return v.sent < from })
	slices.SortStableFunc(sent, func(a, b *visit) int { return int(a.sent - b.sent) })
	for i, first := range sent {
		var units int64
		for _, last := range sent[i:] {
			units += last.cost
			refilled := math.Ceil(last.sent.Sub(first.sent).Seconds() * float64(w.terms.Rate.N))
			if bound := w.terms.Rate.Burst + int64(refilled) + allowance; units > bound {
				w.t.Fatalf("%d units were sent from %v to %v, want at most %d", units, first.sent, last.sent, bound)
			}
		}
	}
}

func TestAgainstANaiveLine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		for range rapid.IntRange(50, 250).Draw(t, "steps") {
			switch n := rapid.IntRange(0, 99).Draw(t, "step"); {
			case n < 50:
				w.arrive()
			case n < 65:
				w.depart()
			case n < 78:
				w.settle()
			case n < 99:
				w.pass(time.Duration(rapid.IntRange(1, 12).Draw(t, "time")) * 8 * ms)
			case w.terms.Rate.N < 400:
				w.checkBound(1)
				w.raise()
			}
			w.update()
		}
		w.pass(time.Second)
		w.checkBound(1)
	})
}

// bench is a line whose turns come every 100 ms.
type bench struct {
	*line
	now, last mono.Time
	names     map[*Waiter]string
}

func newBench(terms Terms) *bench {
	terms.Rate = limiter.Rate{N: 10, Per: time.Second, Burst: 100}
	terms.Paced = true
	return &bench{line: newLine(terms), now: mono.Time(time.Hour), last: mono.Time(time.Hour), names: map[*Waiter]string{}}
}

var classes = map[rune]shaping.Class{
	'a': {Band: shaping.Normal, Flow: 1},
	'b': {Band: shaping.Normal, Flow: 2},
	'g': {Band: shaping.Normal, Flow: 3, Weight: 3},
	'h': {Band: shaping.High, Flow: 1},
	'l': {Band: shaping.Low, Flow: 1},
}

func (b *bench) waiter(name rune) *Waiter {
	w := &Waiter{Class: classes[name], Units: 1, Arrived: b.now, Signal: make(chan struct{}, 1)}
	b.names[w] = string(name)
	return w
}

// book adds a waiter with a turn for each name.
func (b *bench) book(names string) (all []*Waiter) {
	for _, name := range names {
		w := b.waiter(name)
		b.last = max(b.last, b.now).Add(100 * ms)
		b.join(w, b.last, mono.Never, b.now)
		all = append(all, w)
	}
	return all
}

// served returns who gets the next n turns.
func (b *bench) served(n int) (names string) {
	for range n {
		b.now = b.now.Add(100 * ms)
		b.advance(b.now)
		for w, name := range b.names {
			if w.state == Called {
				names += name
				delete(b.names, w)
			}
		}
	}
	return names
}

func TestFairOrder(t *testing.T) {
	for _, test := range []struct{ arrivals, want string }{
		{"aaabbh", "hababa"},
		{"aaaagggggg", "agggaggg"},
		{"lhhhhhhhhhhhhhhhhhh", "hhhhhhhhhhhhhhhlhh"},
	} {
		b := newBench(Terms{Fair: true, Aging: 125 * ms})
		b.book(test.arrivals)
		if got := b.served(len(test.want)); got != test.want {
			t.Errorf("%s are served as %s, want %s", test.arrivals, got, test.want)
		}
	}
}

func TestDisplacement(t *testing.T) {
	for _, test := range []struct {
		waiting   string
		newcomer  rune
		displaced int // -1: the newcomer has no place
	}{
		{"aaab", 'a', -1}, {"aaab", 'b', 2}, {"ab", 'b', -1}, {"aal", 'a', 2}, {"aab", 'h', 1},
		{"aaa", 'l', -1}, {"aaaaaaaa", 'l', 7}, {"aaaaaaal", 'h', 6}, {"gggaa", 'g', 4},
	} {
		b := newBench(Terms{Fair: true})
		all := b.book(test.waiting)
		if w := b.waiter(test.newcomer); b.hasPlace(w) {
			b.join(w, 0, mono.Never, b.now)
		}
		if got := slices.IndexFunc(all, func(w *Waiter) bool { return w.state == Displaced }); got != test.displaced {
			t.Errorf("%c displaces request %d of %s, want %d", test.newcomer, got, test.waiting, test.displaced)
		}
	}
}

func TestNewestGoesFirstWhileMostGiveUp(t *testing.T) {
	for _, test := range []struct {
		leavers, stayers int
		wantsNewest      bool
	}{{8, 3, true}, {4, 3, false}, {8, 40, false}} {
		b := newBench(Terms{})
		b.last = b.now.Add(2 * time.Second)
		leavers := b.book("aaaaaaaa"[:test.leavers])
		b.now = b.last.Add(-time.Duration(test.leavers) * 100 * ms)
		var stayers []*Waiter
		for range test.stayers {
			stayers = append(stayers, b.book("a")...)
		}
		for _, w := range leavers {
			b.leave(w, true, b.now)
		}
		b.served(1)
		if oldest, newest := stayers[0].state == Called, stayers[test.stayers-1].state == Called; newest != test.wantsNewest || oldest == newest {
			t.Errorf("%+v: the oldest is served: %v, the newest: %v", test, oldest, newest)
		}
	}
}

func TestPatientRequestKeepsItsPlace(t *testing.T) {
	b := newBench(Terms{})
	b.last = b.now.Add(2 * time.Second)
	leavers := b.book("aaaaaaaa")
	patient := b.book("a")[0]
	b.now = b.now.Add(time.Second)
	for _, w := range leavers {
		b.leave(w, true, b.now)
	}
	b.now = b.now.Add(time.Second)
	b.book("aaa")
	if b.served(1); patient.state != Called {
		t.Error("a request that has outlasted the others is overtaken")
	}
}

func TestDeadline(t *testing.T) {
	for _, test := range []struct {
		fair     bool
		newcomer rune
		deadline time.Duration
		want     bool
	}{
		{false, 'a', time.Second, false}, {false, 'a', 3 * time.Second, true}, {false, 'b', time.Second, false},
		{true, 'a', time.Second, false}, {true, 'b', time.Second, true}, {true, 'h', 200 * ms, true}, {true, 'l', time.Second, false},
	} {
		b := newBench(Terms{Fair: test.fair})
		b.book("aaaaaaaaaaaaaaaaaaaa")
		w := b.waiter(test.newcomer)
		b.join(w, b.last.Add(100*ms), b.now.Add(test.deadline), b.now)
		if waits := w.state == Waiting; waits != test.want || b.held != 21 {
			t.Errorf("%+v: waits: %v, and the line has %d turns, want 21", test, waits, b.held)
		}
	}
}

func TestOnlyOneNewcomerGetsAFreePlace(t *testing.T) {
	b := newBench(Terms{})
	b.leave(b.book("aaa")[0], true, b.now)
	if first, second := b.join(b.waiter('b'), 0, mono.Never, b.now), b.join(b.waiter('g'), 0, mono.Never, b.now); !first || second {
		t.Errorf("joined: %v and %v, want only the first", first, second)
	}
}

func TestLargeNewcomerDoesNotDisplaceInVain(t *testing.T) {
	b := newBench(Terms{Fair: true})
	b.book("aaaaaaaaaaaa")
	for units, want := range map[int64]bool{5: true, 10: false} {
		w := b.waiter('b')
		w.Units = units
		if got := b.hasPlace(w); got != want {
			t.Errorf("a request of %d units has a place: %v", units, got)
		}
	}
}

func TestSpacing(t *testing.T) {
	b := newBench(Terms{})
	var got []time.Duration
	for _, lateness := range []Lateness{OnTime, Late, Late, LateAgain, LateAgain, OnTime} {
		slot, _ := b.space(1, lateness, mono.Never, b.now)
		got = append(got, slot.Sub(b.now))
	}
	if want := []time.Duration{0, 80 * ms, 180 * ms, 0, 80 * ms, 280 * ms}; !slices.Equal(got, want) {
		t.Errorf("the delays are %v, want %v", got, want)
	}
	if _, ok := b.space(1, Late, b.now.Add(300*ms), b.now); ok {
		t.Error("a request gets a slot after its deadline")
	}
	later := b.now.Add(time.Second)
	for range 3 {
		if slot, _ := b.space(1, OnTime, mono.Never, later); slot != later {
			t.Errorf("a request on time is delayed by %v", slot.Sub(later))
		}
	}
}

// comparisons counts the work of the heaps, which is all that grows with the line.
func (b *bench) comparisons(f func()) (n int) {
	count(&b.turns, &n)
	count(&b.order.bands[shaping.Normal].byStart, &n)
	count(&b.order.bands[shaping.Normal].byBacklog, &n)
	f()
	return n
}

func count[T any](r *ranking[T], n *int) {
	before := r.before
	r.before = func(a, b *T) bool {
		*n++
		return before(a, b)
	}
}

// churn fills a fair line with requests of different tenants. Each call of the result adds, removes and serves one.
func churn(waiters int) (*bench, func()) {
	b := newBench(Terms{Fair: true})
	add := func() *Waiter {
		w := &Waiter{Class: shaping.Class{Band: shaping.Normal, Flow: b.numbers % uint64(waiters/2)}, Units: 1, Arrived: b.now}
		b.last = b.last.Add(100 * ms)
		b.join(w, b.last, mono.Never, b.now)
		return w
	}
	for range waiters {
		add()
	}
	return b, func() {
		add()
		b.leave(add(), false, b.now)
		b.last = b.last.Add(-100 * ms)
		b.now = b.now.Add(100 * ms)
		b.advance(b.now)
	}
}

func TestWorkIsLogarithmic(t *testing.T) {
	const steps = 1000
	b, step := churn(10_000)
	n := b.comparisons(func() {
		for range steps {
			step()
		}
	})
	if most := int(10 * math.Log2(10_000)); n/steps > most || b.order.length != 10_000 {
		t.Errorf("a step takes %d comparisons among %d waiters, want at most %d", n/steps, b.order.length, most)
	}
}

func BenchmarkLine(b *testing.B) {
	for _, waiters := range []int{100, 10_000} {
		b.Run(fmt.Sprint(waiters), func(b *testing.B) {
			_, step := churn(waiters)
			for b.Loop() {
				step()
			}
		})
	}
}

func TestSettledCostLeavesBoundedCreditAndDebt(t *testing.T) {
	for _, test := range []struct {
		name           string
		estimate, cost int64
		want           string
	}{
		{"exact", 1, 1, "babababababababa"},
		{"too low", 1, 4, "bbbbabababababab"},
		{"far too low", 1, math.MaxInt64, "bbbbbbbbbbababab"},
		{"too high", 5, 1, "babababababababa"},
	} {
		b := newBench(Terms{Fair: true, Lends: 10})
		first := b.waiter('a')
		first.Units = test.estimate
		b.join(first, b.now, mono.Never, b.now)
		b.served(1)
		b.book(strings.Repeat("ba", 20))
		b.settle(first, test.cost)
		if got := b.served(len(test.want)); got != test.want {
			t.Errorf("after an estimate that is %s, the order is %s, want %s", test.name, got, test.want)
		}
	}
}

func TestManyHighEstimatesEarnNoLargeCredit(t *testing.T) {
	b := newBench(Terms{Fair: true, Lends: 100})
	var running []*Waiter
	for range 20 {
		w := b.waiter('a')
		w.Units = 3
		b.join(w, b.now, mono.Never, b.now)
		running = append(running, w)
	}
	b.served(1)
	b.book(strings.Repeat("a", 20))
	for _, w := range running {
		b.settle(w, 1)
	}
	b.book("b")
	if got := b.served(5); !strings.Contains(got, "b") {
		t.Errorf("the order is %s, want the newcomer after at most one estimate's worth of turns", got)
	}
}
