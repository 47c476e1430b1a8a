package limits

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/harness"
)

// drive is an open-loop load on the nodes of a fleet: what is due is sent whatever became of what was sent before.
type drive struct {
	nodes []*harness.Weir
	field string                                   // that tells who asks
	users []string                                 // who asks, in turn
	rate  func(node int, at time.Duration) float64 // requests per second
	conns int                                      // to each node; default 4

	shots [][]harness.Shot // by node, in the order of the answers
	stall time.Duration    // the longest that a sender was kept from sending
}

// spread is a rate that is shared among nodes by weights.
func spread(total float64, weights ...float64) func(int, time.Duration) float64 {
	sum := 0.0
	for _, w := range weights {
		sum += w
	}
	return func(node int, _ time.Duration) float64 { return total * weights[node] / sum }
}

// run sends for d and returns when every answer is there.
func (d *drive) run(t testing.TB, long time.Duration) {
	conns := max(d.conns, 4)
	shooters := make([][]*harness.Shooter, len(d.nodes))
	for i, w := range d.nodes {
		for range conns {
			s := &harness.Shooter{Addr: w.Addr("web"), In: w.In}
			if err := s.Connect(); err != nil {
				t.Errorf("node %d: %v", i, err)
				return
			}
			shooters[i] = append(shooters[i], s)
		}
	}
	d.shots = make([][]harness.Shot, len(d.nodes))
	stalls := make([]time.Duration, len(d.nodes))
	begin := time.Now()
	var wg sync.WaitGroup
	for i := range d.nodes {
		wg.Go(func() { d.shots[i], stalls[i] = d.one(i, shooters[i], begin, long) })
	}
	wg.Wait()
	d.stall = slices.Max(stalls)
}

// one loads node i by its connections.
func (d *drive) one(i int, shooters []*harness.Shooter, begin time.Time, long time.Duration) (all []harness.Shot, stall time.Duration) {
	due := make(chan string, 1<<16) // requests
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, s := range shooters {
		wg.Go(func() {
			defer func() { s.C.Close() }()
			var own []harness.Shot
			for r := range due {
				s.Request = []byte(r)
				own = append(own, s.Shoot())
			}
			mu.Lock()
			all = append(all, own...)
			mu.Unlock()
		})
	}
	requests := make([]string, len(d.users))
	for j, u := range d.users {
		requests[j] = "GET / HTTP/1.1\r\nHost: a.test\r\n" + d.field + ": " + u + "\r\n\r\n"
	}
	last, owed := begin, float64(i)/float64(len(d.nodes)) // so that nodes are not asked in step
	for n := 0; ; {
		now := time.Now()
		if now.Sub(begin) >= long {
			break
		}
		stall = max(stall, now.Sub(last))
		for owed += d.rate(i, now.Sub(begin)) * now.Sub(last).Seconds(); owed >= 1; owed-- {
			due <- requests[n%len(requests)]
			n++
		}
		last = now
		time.Sleep(time.Millisecond)
	}
	close(due)
	wg.Wait()
	slices.SortFunc(all, func(a, b harness.Shot) int { return a.Received.Compare(b.Received) })
	return all, stall
}

// tally is what a load was answered, held against a token bucket.
type tally struct {
	offered, admitted, refused, faults int
	ideal                              int     // what one bucket admits of the same requests at the times at which they were sent
	over                               float64 // the most units over burst + rate·T in any interval T, for sure
	apparent                           float64 // the same if requests were decided about when their answers came
	passed                             []harness.Shot
	begin, end                         time.Time // of sending
}

// tally merges what all nodes answered. A decision lies between the sending of a request and its answer: over takes the longest interval
// that may have held the decisions, apparent the times of the answers, so that the truth lies between the two.
func (d *drive) tally(burst, rate float64) tally {
	var o tally
	all := slices.Concat(d.shots...)
	slices.SortFunc(all, func(a, b harness.Shot) int { return a.Sent.Compare(b.Sent) })
	for _, s := range all {
		switch s.Status {
		case 200:
			o.admitted++
			o.passed = append(o.passed, s)
		case 429:
			o.refused++
		default:
			o.faults++
		}
	}
	o.ideal = oneBucket(all, burst, rate, func(s *harness.Shot) time.Time { return s.Sent })
	o.offered = len(all)
	if len(all) > 0 {
		o.begin, o.end = all[0].Sent, all[len(all)-1].Sent
	}
	slices.SortFunc(o.passed, func(a, b harness.Shot) int { return a.Received.Compare(b.Received) })
	o.over = overRate(o.passed, burst, rate)
	answered := slices.Clone(o.passed)
	for i := range answered {
		answered[i].Sent = answered[i].Received
	}
	o.apparent = overRate(answered, burst, rate)
	return o
}

// passed is what node i admitted.
func (d *drive) passed(i int) (passed []harness.Shot) {
	for _, s := range d.shots[i] {
		if s.Status == 200 {
			passed = append(passed, s)
		}
	}
	return passed
}

// course is what each node admitted in each second.
func (d *drive) course() string {
	var b strings.Builder
	begin := d.shots[0][0].Sent
	for i := range d.shots {
		var n []int
		for _, s := range d.passed(i) {
			at := int(s.Sent.Sub(begin).Seconds())
			for len(n) <= at {
				n = append(n, 0)
			}
			n[at]++
		}
		fmt.Fprintf(&b, "node %d: %d\n", i, n)
	}
	return b.String()
}

// err is the error in the long run, as a share.
func (o *tally) err() float64 { return float64(o.admitted)/float64(max(1, o.ideal)) - 1 }

// between counts what was sent and admitted from a to b after the beginning.
func (o *tally) between(a, b time.Duration) (n int) {
	for _, s := range o.passed {
		if at := s.Sent.Sub(o.begin); at >= a && at < b {
			n++
		}
	}
	return n
}

// busiest is the most that was admitted within d, for sure.
func (o *tally) busiest(d time.Duration) (n int) {
	from := earliest(o.passed)
	for i, j := 0, 0; j < len(o.passed); j++ {
		for o.passed[j].Received.Sub(from[i]) > d {
			i++
		}
		n = max(n, j-i+1)
	}
	return n
}
