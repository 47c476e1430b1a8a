package escrow

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
)

// grant is units in the true count.
type grant struct {
	by       *gateway
	at       Time
	until    Time
	units    int64
	open     bool
	returned int64 // of the units that it had at first
	closedAt Time
	doubtful bool // its gateway was killed before the others can be sure to know how it stands
}

// simulation plays random requests and operations, and judges each answer by one true counter per key.
type simulation struct {
	*world
	period    time.Duration
	maxUnits  int64
	gap       time.Duration // between requests, at most
	reserves  bool          // requests are settled at a lower cost
	truth     map[Key][]*grant
	granted   map[Key]int64 // ever
	backup    *disk
	troubled  Time // until then, a gateway may be out of reach
	apart     Time // until then, gateways may count without each other
	paused    bool // no requests arrive
	resetting bool
	ownLimit  func(*gateway) int64 // if set, keys have this limit, and it never renews
	history   []string
	outcomes  [Waiting]int
}

func newSimulation(seed uint64, fail func(string, ...any)) *simulation {
	s := &simulation{truth: map[Key][]*grant{}, granted: map[Key]int64{}}
	s.world = newWorld(seed, Use{}, func(format string, args ...any) {
		fail("seed %d, after %v: %s\n%s", seed, s.now.Sub(firstTime), fmt.Sprintf(format, args...), strings.Join(s.history, "\n"))
	})
	s.use = Use{Kind: oneOf(s, Fixed, Fixed, Sliding, Concurrent), Shared: true, Limit: oneOf[int64](s, 1, 10, 100, 1000, 20_000)}
	s.period = oneOf(s, 6*time.Second, 24*time.Hour)
	s.maxUnits = oneOf(s, 1, 1+s.use.Limit/50, 1+s.use.Limit*9/10)
	s.gap = oneOf(s, 40*ms, 200*ms, time.Second)
	s.reserves = oneOf(s, true, false)
	s.loss = oneOf(s, 0, 0.05)
	s.maxSkew = oneOf(s, 0, 5*ms, 5*time.Second)
	s.chunk = oneOf(s, 1, messageBytes)
	s.note("%+v, period %v, up to %d units every %v, reserves %v, loss %v, skew %v, messages of %d",
		s.use, s.period, s.maxUnits, s.gap, s.reserves, s.loss, s.maxSkew, s.chunk)
	return s
}

func oneOf[T any](s *simulation, choices ...T) T { return choices[s.rng.IntN(len(choices))] }

func (s *simulation) note(format string, args ...any) {
	s.history = append(s.history, fmt.Sprintf("%9v ", s.now.Sub(firstTime).Round(ms))+fmt.Sprintf(format, args...))
}

func (s *simulation) play() {
	for range 1 + s.rng.IntN(4) {
		s.start("", nil)
	}
	s.arrive()
	operations := []func(){s.restart, s.replace, s.replace, s.scale, s.restartAll, s.editLimit, s.reset, s.restoreBackup,
		s.unshare, s.kill, s.pause, s.split, s.slowDown}
	for range 6 {
		s.run(s.between(0, 2*time.Second))
		oneOf(s, operations...)()
		if s.backup == nil {
			s.backup = s.pick().disk.clone()
		}
		if s.rng.IntN(2) == 0 {
			s.compare()
		}
	}
	s.compare()
}

// key returns one of a few keys. New ones keep coming, so that a long period has keys at every stage of use.
func (s *simulation) key() Key {
	k := uint64(s.now.Sub(firstTime)/(4*time.Second)) + s.rng.Uint64N(2)
	return Key{Hi: k * 0x9e3779b97f4a7c15, Lo: k + 1}
}

func (s *simulation) request(g *gateway, k Key, units int64) *Request {
	r := &Request{Key: k, Units: units, Limit: g.use.Limit, Now: s.clock(g), Open: s.reserves}
	switch period := Time(s.period); s.use.Kind {
	case Fixed:
		r.Until = (r.Now/period + 1) * period
	case Sliding:
		r.Until = (r.Now/(period/6) + 7) * (period / 6)
	}
	if s.ownLimit != nil {
		r.Limit = s.ownLimit(g)
		r.Until = Endless
		r.Strict = true
	}
	return r
}

// count returns the least and the most that a request may find in the count, and how much of that was open lately.
func (s *simulation) count(r *Request) (least, most, open int64) {
	for _, g := range s.truth[r.Key] {
		if s.use.Kind == Fixed && g.until != r.Until || s.use.Kind == Sliding && g.until <= r.Now {
			continue
		}
		most += g.units
		if g.doubtful {
			most += g.returned
		} else {
			least += g.units
		}
		if g.open || s.now.Sub(g.closedAt) < time.Second {
			open += g.units + g.returned
		}
	}
	return least, most, open
}

// arrive sends a request to one gateway, or one to each at once.
func (s *simulation) arrive() {
	s.after(s.between(0, s.gap), s.arrive)
	g := s.pick()
	if s.paused || g == nil {
		return
	}
	targets, k := []*gateway{g}, s.key()
	if s.rng.IntN(5) == 0 {
		targets = s.gateways
	}
	for _, g := range targets {
		if g.serving {
			g.busy++
			s.at(g, 0, func() { s.serve(g, s.request(g, k, 1+s.rng.Int64N(s.maxUnits))) })
		}
	}
}

func (s *simulation) serve(g *gateway, r *Request) {
	_, before, _ := s.count(r)
	granted := s.granted[r.Key]
	calm := func() bool { return s.now > s.troubled && !s.resetting }
	wasCalm := calm()
	s.take(g, r, func(out Result, _ bool) {
		s.outcomes[out.Outcome]++
		least, _, open := s.count(r)
		highest := before + s.granted[r.Key] - granted // that the count can have reached during the wait
		switch out.Outcome {
		case Granted:
			if s.use.Kind == Sliding { // Units may have left the window during the wait, and been granted again.
				least, _, _ = s.count(s.request(g, r.Key, 0))
			}
			if least+r.Units > r.Limit && s.now > s.apart {
				s.fail("%s granted %d units of key %d with %d of %d spent", g.name, r.Units, r.Key.Lo, least, r.Limit)
			}
			s.hold(g, r, out.Hold)
			return
		case Exhausted:
			if highest+r.Units <= r.Limit && wasCalm && calm() {
				s.fail("%s refused %d units of key %d with %d of %d spent", g.name, r.Units, r.Key.Lo, highest, r.Limit)
			}
		case Busy:
			if max(highest, least+open)+r.Units <= r.Limit && wasCalm && calm() && s.loss == 0 {
				s.fail("%s was busy for %d units of key %d with %d of %d spent", g.name, r.Units, r.Key.Lo, highest, r.Limit)
			}
		}
		g.busy--
	})
}

// hold enters a grant into the true count, and ends its request.
func (s *simulation) hold(g *gateway, r *Request, h Hold) {
	entered := &grant{by: g, at: s.now, until: r.Until, units: r.Units}
	s.truth[r.Key] = append(s.truth[r.Key], entered)
	s.granted[r.Key] += r.Units
	if !s.reserves && s.use.Kind != Concurrent {
		g.table.Close(&h)
		g.busy--
		return
	}
	entered.open = true
	s.at(g, s.between(0, 300*ms), func() {
		back := r.Units
		if s.use.Kind != Concurrent {
			back = s.rng.Int64N(r.Units + 1)
		}
		g.table.Give(&h, back, false)
		entered.units -= back
		entered.returned = back
		entered.open = false
		entered.closedAt = s.now
		g.busy--
	})
}

// quiet runs do while no request is in progress.
func (s *simulation) quiet(do func()) {
	was := s.paused
	s.paused = true
	s.runUntil("the last requests", func() bool { return !slices.ContainsFunc(s.gateways, func(g *gateway) bool { return g.busy > 0 }) })
	do()
	s.paused = was
}

// compare checks that all gateways have the true counts after a second.
func (s *simulation) compare() {
	s.quiet(func() {
		s.run(max(s.troubled.Sub(s.now), 0) + time.Second)
		for k := range s.truth {
			r := s.request(s.gateways[0], k, 0)
			least, most, _ := s.count(r)
			first := s.gateways[0].table.Peek(r).Used
			for _, g := range s.gateways {
				if used := g.table.Peek(r).Used; used < least || used > most || used != first {
					s.fail("%s counts %d for key %d, and %s %d; the truth is %d to %d", g.name, used, k.Lo, s.gateways[0].name, first, least, most)
				}
			}
		}
	})
}

func (s *simulation) restart() {
	g := s.pick()
	s.note("restart %s", g.name)
	s.stop(g)
	s.run(s.between(0, time.Second))
	s.start(g.name, g.disk)
}

func (s *simulation) replace() {
	old := s.pick()
	s.note("replace %s by %s", old.name, s.start("", nil).name)
	s.stop(old)
}

// scale starts several gateways at once, or stops several.
func (s *simulation) scale() {
	n := 1 + s.rng.IntN(5)
	s.note("scale to %d", n)
	if n < len(s.gateways) {
		s.stop(slices.Clone(s.gateways[n:])...)
	}
	var joining []*gateway
	for len(s.gateways) < n {
		g, _ := s.launch("", nil)
		joining = append(joining, g)
	}
	s.admit(joining)
}

// admit sends requests to each of the gateways as soon as it is ready.
func (s *simulation) admit(joining []*gateway) {
	s.runUntil("joining", func() bool {
		all := true
		for _, g := range joining {
			g.serving = g.node.Status().Ready
			all = all && g.serving
		}
		return all
	})
}

func (s *simulation) restartAll() {
	s.note("restart all")
	old := slices.Clone(s.gateways)
	s.stop(old...)
	s.rng.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	for _, g := range old {
		s.start(g.name, g.disk)
	}
}

func (s *simulation) editLimit() {
	s.use.Limit = max(1, s.use.Limit*oneOf[int64](s, 1, 3, 8, 40)/4)
	s.note("set the limit to %d", s.use.Limit)
	s.install()
}

// install gives the gateways s.use, one after the other.
func (s *simulation) install() {
	for _, g := range s.gateways {
		g.use = s.use
		g.table.Install(g.use, s.now)
		s.poll(g)
		s.run(s.between(0, 500*ms))
	}
}

func (s *simulation) reset() {
	if s.use.Kind == Concurrent || s.now <= s.troubled {
		return
	}
	s.quiet(func() {
		g, k := s.pick(), s.key()
		s.note("reset key %d at %s", k.Lo, g.name)
		r := s.request(g, k, 0)
		s.sync(g)
		g.table.Reset(r)
		s.sync(g)
		s.truth[k] = slices.DeleteFunc(s.truth[k], func(g *grant) bool { return g.until == r.Until || s.use.Kind == Sliding && g.until > r.Now })
	})
}

// restoreBackup adds a gateway with an early copy of another one's disk.
func (s *simulation) restoreBackup() {
	if s.backup != nil {
		d := s.backup.clone()
		d.home = s.rng.Uint64()
		s.note("start %s from a backup", s.start("", d).name)
	}
}

// unshare has each gateway count alone for a while.
func (s *simulation) unshare() {
	s.note("scope: local, and back")
	s.disturb(time.Hour)
	for _, shared := range []bool{false, true} {
		s.use.Shared = shared
		s.install()
		s.run(time.Second)
	}
	s.disturb(time.Second)
}

// disturb says that gateways count without each other from now on, for d.
func (s *simulation) disturb(d time.Duration) {
	s.apart = s.now.Add(d)
	s.troubled = max(s.apart, s.now.Add(10*time.Second))
}

func (s *simulation) kill() {
	if len(s.gateways) == 1 {
		return
	}
	g := s.pick()
	s.note("kill %s", g.name)
	forgiven := 200 * ms
	if s.loss > 0 {
		forgiven = time.Second
	}
	for _, grants := range s.truth {
		for _, entered := range grants {
			if entered.by != g {
				continue
			}
			entered.doubtful = s.now.Sub(max(entered.at, entered.closedAt)) < forgiven || s.now <= s.apart
			if s.use.Kind == Concurrent {
				*entered = grant{}
			}
			entered.open = false
		}
	}
	s.remove(g, 5*time.Second)
	s.troubled = max(s.troubled, s.now.Add(8*time.Second))
	switch s.rng.IntN(3) {
	case 0:
		s.note("and start it again")
		s.start(g.name, g.disk)
	case 1:
		s.note("and start %s", s.start("", nil).name)
	}
}

// pause stops a gateway for long enough to be declared dead. Requests wait in its sockets, and it must not grant them unheard.
func (s *simulation) pause() {
	g := s.pick()
	s.note("pause %s", g.name)
	s.quiet(func() { s.run(500 * ms) })
	g.frozen = s.now.Add(9 * time.Second)
	s.troubled = max(s.troubled, g.frozen.Add(3*time.Second))
	s.gossip(5 * time.Second)
	s.run(g.frozen.Sub(s.now))
	s.gossip(0)
	s.run(2 * time.Second)
}

// slowDown starves a gateway, while verdicts come and go at random. The count must stay exact.
func (s *simulation) slowDown() {
	g := s.pick()
	s.note("starve %s", g.name)
	s.troubled = max(s.troubled, s.now.Add(5*time.Second))
	s.starve(g, 3*time.Second)
	for range 35 {
		other, isSlow := s.pick(), oneOf(s, true, false)
		s.at(other, 0, func() { other.node.SetSlow(isSlow) })
		s.run(100 * ms)
	}
	s.gossip(0)
	s.run(500 * ms)
}

func (s *simulation) split() {
	lasts := oneOf(s, 2*time.Second, 9*time.Second)
	s.note("split for %v", lasts)
	s.disturb(lasts + 2*time.Second)
	s.troubled = s.troubled.Add(lasts)
	served := s.outcomes[Granted] + s.outcomes[Exhausted]
	for _, g := range s.gateways {
		g.side = s.rng.IntN(2)
	}
	s.gossip(5 * time.Second)
	s.run(lasts)
	if lasts > 5*time.Second && s.outcomes[Granted]+s.outcomes[Exhausted] == served {
		s.fail("nobody decided anything during the split")
	}
	for _, g := range s.gateways {
		g.side = 0
	}
	s.gossip(0)
	s.run(2 * time.Second)
}

// TestAgainstOneCounter plays 50 seeds, or ESCROW_SEEDS. Every other one keeps its keys packed.
func TestAgainstOneCounter(t *testing.T) {
	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("ESCROW_SEEDS"), "50"), 10, 32)
	if err != nil {
		t.Fatal(err)
	}
	var outcomes [Waiting]int
	for seed := range seeds {
		s := newSimulation(seed, t.Fatalf)
		if seed%2 == 1 {
			s.tamper = packAll
		}
		s.play()
		for o, n := range s.outcomes {
			outcomes[o] += n
		}
	}
	t.Logf("granted %d, exhausted %d, busy %d", outcomes[Granted], outcomes[Exhausted], outcomes[Busy])
}

// The judge must notice a protocol that breaks either half of the rule, or forgets what a fold covers.
func TestFaultsFailTheSimulation(t *testing.T) {
	need.Long(t)
	faults := map[string]func(*gateway){
		"room is used before it is confirmed": func(g *gateway) {
			g.table.each(func(_ *shard, e *entry) {
				if e.share != nil {
					e.share.room = g.use.Limit
				}
			})
		},
		"the peers' allowances are ignored": func(g *gateway) {
			g.table.terms.Load().othersSum = -g.use.Limit
		},
		"folds cover nothing": func(g *gateway) { clear(g.node.roster.folded) },
	}
	for name, tamper := range faults {
		noticed := func(seed uint64) (failed bool) {
			defer func() { failed = recover() == errMalformed }()
			s := newSimulation(seed, func(string, ...any) { panic(errMalformed) })
			s.tamper = tamper
			s.play()
			return false
		}
		seed := uint64(1)
		for seed <= 50 && !noticed(seed) {
			seed++
		}
		if seed > 50 {
			t.Errorf("50 seeds pass although %s", name)
		}
	}
}
