package shaping

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/internal/base/mono"
	"weir/internal/base/need"
)

// timedFlow always has a request waiting, from the time that it begins.
type timedFlow struct {
	weight uint16
	takes  time.Duration // on average
	begins time.Duration
	hides  bool // it takes a new name for each request

	waiter *waiter
}

// shareOut runs the flows through a gate that shares time. It returns each one's percentage of the seat time from from to end.
func shareOut(seats int, from, end time.Duration, flows ...timedFlow) []float64 {
	type running struct {
		seat Seat
		ends mono.Time
	}
	g := NewGate(GateConfig{Limit: seats, MaxLength: 64, MaxWait: 1000 * time.Hour, ShareTime: true})
	random := rand.New(rand.NewPCG(1, 2))
	shares := make([]float64, len(flows))
	var agenda []running // the next end last
	var now mono.Time
	start := func(i int, seat Seat) {
		ends := now.Add(time.Duration(float64(flows[i].takes) * (0.5 + random.Float64())))
		shares[i] += 100 * float64(max(0, min(ends, mono.Time(end))-max(now, mono.Time(from)))) / float64(end-from) / float64(seats)
		at, _ := slices.BinarySearchFunc(agenda, ends, func(r running, t mono.Time) int { return cmp.Compare(t, r.ends) })
		agenda = slices.Insert(agenda, at, running{seat, ends})
	}
	for now < mono.Time(end) {
		next := mono.Never
		for i := range flows {
			f := &flows[i]
			class := Class{Band: Normal, Weight: f.weight, Flow: uint64(i)}
			if f.waiter != nil && len(f.waiter.answer) > 0 {
				start(i, g.seatOf(f.waiter))
				f.waiter = nil
			}
			if now < mono.Time(f.begins) {
				next = min(next, mono.Time(f.begins))
				continue
			}
			for f.waiter == nil {
				if f.hides {
					class.Flow = random.Uint64()
				}
				if seat, free := g.TryEnterAs(class, now); free {
					start(i, seat)
				} else {
					f.waiter, _, _ = g.enqueue(&Ask{Class: class, Due: mono.Never}, now)
				}
			}
		}
		if first := agenda[len(agenda)-1]; first.ends <= next {
			agenda = agenda[:len(agenda)-1]
			next = first.ends
			first.seat.Leave(Ignore, 0, next)
		}
		now = next
	}
	return shares
}

func wantShares(t *testing.T, what string, got []float64, within float64, want ...float64) {
	t.Helper()
	for i := range want {
		if math.Abs(got[i]-want[i]) > within {
			t.Errorf("%s: the shares are %.1f, want %.1f", what, got, want)
			return
		}
	}
}

func TestTimeIsSharedByWeightSimulation(t *testing.T) {
	need.Long(t)
	const fast, slow = 20 * time.Millisecond, 2 * time.Second
	for _, seats := range []int{1, 2, 3, 5, 20} {
		length := 600 * slow / time.Duration(min(seats, 6))
		for _, w := range [][2]uint16{{1, 1}, {4, 1}, {1, 4}, {1000, 500}} {
			got := shareOut(seats, 0, length, timedFlow{weight: w[0], takes: fast}, timedFlow{weight: w[1], takes: slow})
			first := 100 * float64(w[0]) / float64(w[0]+w[1])
			wantShares(t, fmt.Sprint(seats, " seats, weights ", w), got, 2, first, 100-first)
		}
	}
	many := make([]timedFlow, 10)
	for i := range many {
		many[i].takes = fast << i
	}
	wantShares(t, "more flows than seats", shareOut(4, 0, 30*time.Minute, many...), 1, slices.Repeat([]float64{10}, 10)...)
}

func TestFiveMillisecondsBesideFiveMinutesSimulation(t *testing.T) {
	need.Long(t)
	fast, slow := timedFlow{takes: 5 * time.Millisecond}, timedFlow{takes: 5 * time.Minute}
	wantShares(t, "in half an hour", shareOut(4, 0, 30*time.Minute, fast, slow), 2, 50, 50)
}

// A flow whose requests turn out to be long must not have taken all seats before that is known.
func TestLongRequestsAreChargedWhileTheyRun(t *testing.T) {
	fast := timedFlow{takes: 5 * time.Millisecond}
	slow := timedFlow{takes: 5 * time.Minute, begins: time.Second}
	for _, seats := range []int{2, 20} {
		got := shareOut(seats, 2*time.Second, 10*time.Second, fast, slow)
		wantShares(t, fmt.Sprint(seats, " seats"), got, 5, 50, 50)
	}
}

// Time that nobody else wanted is no debt, and time away is no credit.
func TestNewcomerGetsItsShareAtOnce(t *testing.T) {
	early := timedFlow{takes: 100 * time.Millisecond}
	late := timedFlow{takes: 100 * time.Millisecond, begins: time.Minute}
	wantShares(t, "in its first seconds", shareOut(20, time.Minute, time.Minute+3*time.Second, early, late), 4, 50, 50)
}

func TestNewNamesGetOnlyTheShareOfThoseInProgress(t *testing.T) {
	flows := slices.Repeat([]timedFlow{{takes: 100 * time.Millisecond, hides: true}}, 21)
	for weight, least := range map[uint16]float64{1: 2, 1000: 85} {
		flows[0] = timedFlow{takes: 100 * time.Millisecond, weight: weight}
		if got := shareOut(12, 3*time.Second, 13*time.Second, slices.Clone(flows)...)[0]; got < least {
			t.Errorf("with weight %d, the known tenant gets %.1f %%", weight, got)
		}
	}
}

func TestSharingTimeAllocatesNothingForFreeSeats(t *testing.T) {
	g := NewGate(GateConfig{Limit: 10, ShareTime: true})
	flow := uint64(0)
	allocations := testing.AllocsPerRun(1000, func() {
		flow++
		seat, _ := g.TryEnterAs(Class{Flow: flow}, mono.Time(flow))
		seat.Leave(Ignore, 0, mono.Time(flow))
	})
	if known := len(g.queue.lanes[0].flows); allocations > 0 || known > 0 {
		t.Errorf("%v allocations, and %d flows are left", allocations, known)
	}
}

// Whatever is done to a gate, also under a lease, every request gets one answer and every seat comes back.
func TestNoSeatOrRequestIsLost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		conf := GateConfig{Limit: 3, MaxLength: 6, MaxWait: time.Hour, ShareTime: true}
		g := NewGate(conf)
		var (
			lease   *Lease
			now     mono.Time
			seats   []Seat
			waiters []*waiter
		)
		pick := func(n int) int {
			if n == 0 {
				t.Skip()
			}
			return rapid.IntRange(0, n-1).Draw(t, "which")
		}
		leased := func(f func()) func(*rapid.T) {
			return func(t *rapid.T) {
				if lease == nil {
					t.Skip()
				}
				f()
			}
		}
		collect := func() {
			waiters = slices.DeleteFunc(waiters, func(w *waiter) bool {
				answered := len(w.answer) > 0
				if answered && <-w.answer == OK {
					seats = append(seats, g.seatOf(w))
				}
				return answered
			})
		}
		t.Repeat(map[string]func(*rapid.T){
			"enter": func(t *rapid.T) {
				c := Class{Band: Band(pick(2)), Weight: uint16(pick(3)), Flow: uint64(pick(4))}
				if w, _, r := g.enqueue(&Ask{Class: c, Due: mono.Never}, now); w != nil {
					waiters = append(waiters, w)
				} else if r == OK {
					seats = append(seats, g.seat(c, g.used(), now))
				}
			},
			"leave": func(*rapid.T) {
				i := pick(len(seats))
				seats[i].Leave(Ignore, 0, now)
				seats = slices.Delete(seats, i, i+1)
			},
			"give up": func(t *rapid.T) {
				i := pick(len(waiters))
				if !g.abandon(waiters[i], Gone) {
					t.Fatal("a request without an answer was not waiting")
				}
				waiters = slices.Delete(waiters, i, i+1)
			},
			"wait": func(*rapid.T) { now = now.Add(time.Duration(pick(3000)) * time.Millisecond) },
			"change the share": func(*rapid.T) {
				conf.ShareTime = !conf.ShareTime
				g.Reshape(conf, now)
			},
			"lease or end": func(*rapid.T) {
				if lease == nil {
					lease = g.Lease(func() {}, now)
					return
				}
				lease.End(now)
				lease = nil
			},
			"terms":   leased(func() { lease.SetTerms(Terms{Seats: pick(4), Ordered: pick(2) == 1}, now) }),
			"call":    leased(func() { lease.Call([]uint64{waiters[pick(len(waiters))].number}, now) }),
			"refuse":  leased(func() { lease.Refuse(waiters[pick(len(waiters))].number, QueueFull, now) }),
			"restart": leased(func() { lease.Restart() }),
			"": func(t *rapid.T) {
				collect()
				s := g.Stats()
				if s.InFlight != len(seats) || s.Waiting != len(waiters) {
					t.Fatalf("the gate has %d and %d, want %d seats and %d requests", s.InFlight, s.Waiting, len(seats), len(waiters))
				}
				if ordered := lease != nil && lease.terms.Ordered; s.Waiting > 0 && s.InFlight < s.Limit && !ordered {
					t.Fatal("a request waits beside a free seat")
				}
			},
		})
		if lease != nil {
			lease.End(now)
		}
		for collect(); len(seats) > 0; collect() {
			seats[0].Leave(Ignore, 0, now)
			seats = seats[1:]
		}
		if _, free := g.TryEnter(); !free || len(waiters) > 0 || g.queue.time != nil && len(g.queue.time.holders) > 0 {
			t.Fatalf("at the end, a seat is free: %v; %d requests wait; holders: %+v", free, len(waiters), g.queue.time)
		}
	})
}
