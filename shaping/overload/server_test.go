package overload

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"weir/internal/base/mono"
)

const ms = time.Millisecond

// A flow is requests that arrive at random. Times are in seconds.
type flow struct {
	group    uint32
	from, to float64
	rate     float64 // per second
	rateAt   func(second float64) float64
	clients  int // If set, so many clients each send a request after the last.
	work     time.Duration
	spread   float64                        // sigma of the lognormal distribution of work; 0.15 if 0
	draw     func(*rand.Rand) time.Duration // replaces work and spread
	timeout  time.Duration                  // 0 is none
	shares   bool                           // The requests run at once, and slow each other down beyond the number of workers.
	bypasses bool                           // The requests need no worker.
}

type job struct {
	*flow
	work          time.Duration
	arrived, sent mono.Time
	crowd         int
	holds, ended  bool
}

type event struct {
	at mono.Time
	do func()
}

// server has workers and a queue, and finishes the requests whose clients have left. Requests wait up to 500 ms for a permit.
type server struct {
	*Controller
	workers int
	slower  float64 // factor on all work; 1 if 0

	random         *rand.Rand
	clock          mono.Time
	events         []event
	waiting, queue []*job
	running, busy  int

	rules []string // reasons for all changes of state

	// Since the last call of runUntil.
	states   map[State]bool
	refused  map[uint32]int
	heldFor  time.Duration // time in which requests waited for a permit
	peak     int           // requests at the workers and in their queue
	crowding float64       // their mean for each worker
	usage    float64       // mean share of the workers that are busy
}

func at(second float64) mono.Time { return mono.Time(1e9 * (second + 1)) }

func newServer(workers int, seed uint64, flows ...flow) *server {
	s := &server{Controller: New(0), workers: workers, random: rand.New(rand.NewPCG(seed, 1)), clock: at(0)}
	for _, f := range flows {
		for range max(1, f.clients) {
			s.after(at(f.from).Sub(s.clock), func() { s.arrive(&f) })
		}
	}
	s.after(0, s.tick)
	return s
}

func (s *server) after(d time.Duration, do func()) {
	e := event{s.clock.Add(d), do}
	i, _ := slices.BinarySearchFunc(s.events, e.at+1, func(e event, t mono.Time) int { return cmp.Compare(e.at, t) })
	s.events = slices.Insert(s.events, i, e)
}

// pauseHost makes everything that is due in the next d happen at its end, as a busy host does.
func (s *server) pauseHost(d time.Duration) {
	for i := range s.events {
		s.events[i].at = max(s.events[i].at, s.clock.Add(d))
	}
}

// pauseNowAndThen pauses the host about once a second, for so long on average.
func (s *server) pauseNowAndThen(mean time.Duration) *server {
	s.after(time.Duration(1e9*s.random.ExpFloat64()), func() {
		s.pauseHost(time.Duration(float64(mean) * s.random.ExpFloat64()))
		s.pauseNowAndThen(mean)
	})
	return s
}

func (s *server) tick() {
	s.Tick(s.running, len(s.waiting) > 0, s.clock)
	s.after(100*ms, s.tick)
}

func (s *server) runUntil(second float64) *server {
	s.states = map[State]bool{}
	s.refused = map[uint32]int{}
	s.peak = 0
	s.heldFor = 0
	s.crowding = 0
	s.usage = 0
	total := float64(at(second)-s.clock) * float64(s.workers)
	for s.events[0].at < at(second) {
		e := s.events[0]
		s.events = s.events[1:]
		s.crowding += float64(s.busy+len(s.queue)) * float64(e.at-s.clock) / total
		s.usage += float64(s.busy) * float64(e.at-s.clock) / total
		if len(s.waiting) > 0 {
			s.heldFor += e.at.Sub(s.clock)
		}
		s.clock = e.at
		before := s.state
		e.do()
		if s.state != before {
			s.rules = append(s.rules, s.Status().Rule)
		}
		s.dispatch()
		s.states[s.Status().State] = true
		s.peak = max(s.peak, s.busy+len(s.queue))
	}
	return s
}

func (s *server) arrive(f *flow) {
	if f.to > 0 && s.clock > at(f.to) {
		return
	}
	sigma := cmp.Or(f.spread, 0.15)
	work := float64(f.work) * cmp.Or(s.slower, 1) * math.Exp(sigma*s.random.NormFloat64()-sigma*sigma/2)
	j := &job{flow: f, work: time.Duration(work), arrived: s.clock}
	if f.draw != nil {
		j.work = f.draw(s.random)
	}
	if slices.Contains(s.Status().Exempt, f.group) {
		s.send(j)
	} else {
		s.waiting = append(s.waiting, j)
	}
	if f.clients > 0 {
		return
	}
	rate := f.rate
	if f.rateAt != nil {
		rate = f.rateAt(s.clock.Sub(at(0)).Seconds())
	}
	s.after(time.Duration(1e9*s.random.ExpFloat64()/rate), func() { s.arrive(f) })
}

func (s *server) dispatch() {
	for len(s.waiting) > 0 {
		j := s.waiting[0]
		if j.clients == 0 && s.clock.Sub(j.arrived) > 500*ms {
			s.refused[j.group]++
		} else if s.running < s.Limit() {
			s.running++
			j.holds = true
			s.send(j)
		} else {
			break
		}
		s.waiting = s.waiting[1:]
	}
	for s.busy < s.workers && len(s.queue) > 0 {
		j := s.queue[0]
		s.queue = s.queue[1:]
		s.busy++
		s.after(j.work, func() {
			s.busy--
			s.end(j, true)
		})
	}
}

func (s *server) send(j *job) {
	j.sent = s.clock
	j.crowd = s.running
	if j.timeout > 0 {
		s.after(j.timeout, func() { s.end(j, false) })
	}
	switch {
	case j.shares:
		s.after(ms, func() {
			stretch := max(1, float64(s.running)/float64(s.workers))
			s.after(time.Duration(stretch*float64(j.work)), func() { s.end(j, true) })
		})
	case j.bypasses:
		s.after(j.work, func() { s.end(j, true) })
	default:
		s.queue = append(s.queue, j)
	}
}

func (s *server) end(j *job, answered bool) {
	if j.ended {
		return
	}
	j.ended = true
	s.Observe(Request{Group: j.group, Answered: answered, Latency: s.clock.Sub(j.sent), Crowd: j.crowd, InFlight: s.running, End: s.clock})
	if j.holds {
		s.running--
	}
	if j.clients > 0 {
		s.arrive(j.flow)
	}
}
