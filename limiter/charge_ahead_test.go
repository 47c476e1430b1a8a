package limiter

import (
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/escrow"
)

// countFleet is three nodes that share some counts.
type countFleet struct {
	t        *testing.T
	now      mono.Time
	nodes    []*escrow.Node
	limiters [][]*Limiter // by node
}

var countFleetNames = []string{"a", "b", "c"}

func newCountFleet(t *testing.T, limits ...int64) *countFleet {
	f := &countFleet{t: t, now: mono.Time(time.Hour)}
	for i, name := range countFleetNames {
		node := escrow.NewNode(uint64(i+1), (*Budget)(nil).ForCounts())
		var limiters []*Limiter
		for j, limit := range limits {
			spec := Spec{Algorithm: FixedWindow, Rate: Rate{N: limit, Per: time.Hour, Burst: limit}}
			table := NewCountTable(node.Table(uint64(j+1)<<escrow.PeriodBits, escrow.Time(f.now)), 0)
			table.Install(spec, escrow.Use{Shared: true, Lenient: true, Limit: limit, MaxBytes: 1 << 20}, f.now)
			l, err := table.Limiter("count", spec)
			f.must(err)
			limiters = append(limiters, l)
		}
		node.Join(name, slices.Delete(slices.Clone(countFleetNames), i, i+1), escrow.Time(f.now))
		f.nodes = append(f.nodes, node)
		f.limiters = append(f.limiters, limiters)
	}
	for range 100 {
		f.roundTrip()
	}
	return f
}

func (f *countFleet) must(err error) {
	if err != nil {
		f.t.Fatal(err)
	}
}

// roundTrip carries the calls that are due. Those of different nodes cross.
func (f *countFleet) roundTrip() {
	f.now = f.now.Add(10 * time.Millisecond)
	now := escrow.Time(f.now)
	calls := make([][]escrow.Call, len(f.nodes))
	for i, node := range f.nodes {
		calls[i], _ = node.Step(now)
	}
	for i, node := range f.nodes {
		for _, call := range calls[i] {
			reply, err := f.nodes[slices.Index(countFleetNames, call.To)].Answer(call.Message, now)
			f.must(err)
			f.must(node.Replied(call.To, reply, now))
		}
	}
}

// charge sends n parallel requests for one key to the nodes in turn.
func (f *countFleet) charge(n int) (passed, roundTrips int) {
	var charges []*Charge
	for i := range n {
		c := new(Charge)
		for _, l := range f.limiters[i%len(f.nodes)] {
			c.Add(l, key(1), 1)
		}
		c.Take(f.now)
		charges = append(charges, c)
	}
	for ; len(charges) > 0 && roundTrips < 100; roundTrips++ {
		f.roundTrip()
		charges = slices.DeleteFunc(charges, func(c *Charge) bool {
			for c.Waiting() != nil {
				select {
				case <-c.Waiting():
					c.Resume(f.now)
				default:
					return false
				}
			}
			if c.state == charged {
				passed++
			}
			return true
		})
	}
	return passed, roundTrips
}

func TestSeveralCountsWaitAsLongAsOne(t *testing.T) {
	_, want := newCountFleet(t, 1).charge(1)
	if passed, got := newCountFleet(t, 1, 3, 5, 1).charge(1); passed != 1 || got != want {
		t.Errorf("%d passed after %d round trips, want 1 after %d", passed, got, want)
	}
}

func TestParallelGuessesGetExactlyTheLowestCount(t *testing.T) {
	for _, limits := range [][]int64{{5, 5}, {1, 1, 1}, {5, 10}, {5, 4, 2}, {20, 5}} {
		passed, roundTrips := newCountFleet(t, limits...).charge(200)
		if int64(passed) != slices.Min(limits) || roundTrips > 20 {
			t.Errorf("limits %v: %d passed after %d round trips", limits, passed, roundTrips)
		}
	}
}
